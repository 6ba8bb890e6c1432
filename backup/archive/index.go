package archive

import "dfs/wal"

// The payload of the index:
//
//	each entry: u64 vdisk and u64 block of a frame's first block, u64 offset of that frame
//	u64 offset of the index's own head, which is thus the last 8 bytes of the archive
//
// The index lists every frame whose number is a multiple of the stride. The stride is the least power of two that
// leaves at most indexEntriesMax entries, so the index takes bounded memory for an archive of any size.
const (
	indexEntryLen   = 24
	indexEntriesMax = 4096
)

type indexEntry struct {
	first  wal.Addr
	offset int64
}

// position is what a sequential writer or reader knows of the frames so far.
type position struct {
	framing
	offset     int64 // of the next head
	frames     int64
	last       wal.Addr // of the newest frame
	entries    []indexEntry
	strideBits uint
}

func positionAfter(header []byte) position {
	return position{framing: framingOf(header), offset: int64(len(header))}
}

// inOrder reports whether f may come next.
func (p *position) inOrder(f Frame) bool { return p.frames == 0 || Compare(p.last, f.First) < 0 }

func (p *position) advance(f Frame) {
	if p.frames%(1<<p.strideBits) == 0 {
		if len(p.entries) == indexEntriesMax {
			for i := range indexEntriesMax / 2 {
				p.entries[i] = p.entries[2*i]
			}
			p.entries = p.entries[:indexEntriesMax/2]
			p.strideBits++
		}
		p.entries = append(p.entries, indexEntry{f.First, p.offset})
	}
	p.frames++
	p.last = f.Last
	p.offset += headLen + int64(len(f.payload))
}

func (p *position) encodeIndex() []byte {
	var b []byte
	for _, e := range p.entries {
		b = le.AppendUint64(appendAddr(b, e.first), uint64(e.offset))
	}
	return le.AppendUint64(b, uint64(p.offset))
}

// decodeIndex checks that the entries ascend and lie between the header and the index.
func decodeIndex(f Frame, headerLen int64) ([]indexEntry, error) {
	n := len(f.payload) / indexEntryLen
	if len(f.payload) != n*indexEntryLen+8 || n > indexEntriesMax || (n == 0) != (f.offset == headerLen) {
		return nil, damagedAt(f.offset, "the index has a wrong length")
	}
	entries := make([]indexEntry, n)
	for i := range entries {
		raw := f.payload[i*indexEntryLen:]
		e := indexEntry{decodeAddr(raw), int64(le.Uint64(raw[16:]))}
		if e.offset >= f.offset || i == 0 && e.offset != headerLen ||
			i > 0 && (e.offset <= entries[i-1].offset || Compare(e.first, entries[i-1].first) <= 0) {
			return nil, damagedAt(f.offset, "the index is out of order")
		}
		entries[i] = e
	}
	return entries, nil
}
