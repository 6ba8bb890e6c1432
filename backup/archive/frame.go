package archive

import (
	"io"

	"dfs/internal/base/crc"
	"dfs/wal"
)

// The head of a frame, which its payload follows:
//
//	 0  magic "dfsF", or "dfsI" for the index     4  u32 length of the payload
//	 8  u64 vdisk and u64 block of the first block
//	24  u64 vdisk and u64 block of the last block
//	40  u32 CRC32C of the payload
//	44  u32 CRC32C of: the header without its checksum, the head's offset as u64, bytes 0 to 43
//
// The last checksum ties a frame to its archive and its place.
const (
	frameMagic    = "dfsF"
	indexMagic    = "dfsI"
	headLen       = 48
	payloadLenMax = 2 << 20
)

// Frame is a stored group of extents.
type Frame struct {
	First, Last wal.Addr // both inclusive
	payload     []byte
	sum         uint32 // CRC32C of payload
	offset      int64  // in the archive; set by readers
}

// Payload returns the stored bytes.
func (f Frame) Payload() []byte { return f.payload }

// Sum returns the CRC32C that the payload had when it was checked.
func (f Frame) Sum() uint32 { return f.sum }

// head is a decoded head.
type head struct {
	Frame      // without its payload
	isIndex    bool
	payloadLen int64
}

// end returns the offset of the next head.
func (h head) end() int64 { return h.offset + headLen + h.payloadLen }

// framing encodes and checks the heads of one archive.
type framing struct{ headerSum uint32 }

func framingOf(header []byte) framing { return framing{le.Uint32(header[len(header)-4:])} }

func (fr framing) sum(offset int64, head []byte) uint32 {
	return crc.Update(crc.Update(fr.headerSum, le.AppendUint64(nil, uint64(offset))), head[:headLen-4])
}

func (fr framing) encodeHead(magic string, offset int64, f Frame) []byte {
	b := le.AppendUint32(append(make([]byte, 0, headLen), magic...), uint32(len(f.payload)))
	b = appendAddr(appendAddr(b, f.First), f.Last)
	b = le.AppendUint32(b, f.sum)
	return le.AppendUint32(b, fr.sum(offset, b))
}

// readHead reads the head that r is at, which is offset bytes into the archive.
func (fr framing) readHead(r io.Reader, offset int64) (head, error) {
	b := make([]byte, headLen)
	if _, err := io.ReadFull(r, b); err != nil {
		return head{}, truncatedAt(offset, err)
	}
	if le.Uint32(b[44:]) != fr.sum(offset, b) {
		return head{}, damagedAt(offset, "the checksum of a frame's head is wrong")
	}
	h := head{
		First: decodeAddr(b[8:]), Last: decodeAddr(b[24:]), sum: le.Uint32(b[40:]), offset: offset,
		isIndex: string(b[:4]) == indexMagic, payloadLen: int64(le.Uint32(b[4:])),
	}
	if !h.isIndex && string(b[:4]) != frameMagic || h.payloadLen > payloadLenMax || Compare(h.First, h.Last) > 0 {
		return head{}, damagedAt(offset, "a frame's head is invalid")
	}
	return h, nil
}

// readPayload reads the payload that r is at, and returns the whole frame.
func (h head) readPayload(r io.Reader) (Frame, error) {
	f := h.Frame
	f.payload = make([]byte, h.payloadLen)
	if _, err := io.ReadFull(r, f.payload); err != nil {
		return Frame{}, truncatedAt(h.offset, err)
	}
	if crc.Checksum(f.payload) != f.sum {
		return Frame{}, damagedAt(h.offset, "the checksum of a frame is wrong")
	}
	return f, nil
}

func appendAddr(b []byte, a wal.Addr) []byte {
	return le.AppendUint64(le.AppendUint64(b, a.VDisk), a.Block)
}

func decodeAddr(b []byte) wal.Addr { return wal.Addr{VDisk: le.Uint64(b), Block: le.Uint64(b[8:])} }
