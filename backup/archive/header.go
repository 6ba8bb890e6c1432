package archive

import (
	"encoding/binary"
	stderrors "errors"
	"io"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// The header:
//
//	 0  magic "dfsBACK\n"    8  u16 version         10  u16 length of the header
//	12  u64 volume          20  u64 snapshot index  28  i64 snapshot time, ns since 1970
//	36  u64 base index      44  i64 base time       52  u64 used blocks
//	60  u64 next inode      68  16 bytes: digest of the recipients, zeros if not encrypted
//	84  u8 length, cluster id; u8 length, snapshot name
//	    u32 CRC32C of all bytes before it
const (
	headerMagic    = "dfsBACK\n"
	version        = 1
	headerPrefix   = 12
	headerFixedLen = 84
	headerLenMin   = headerFixedLen + 2 + 4
	textLenMax     = 255
)

var le = binary.LittleEndian

// Point identifies a snapshot of a cluster. The zero Point is the empty store.
type Point struct {
	View     blockstore.View
	UnixNano int64
}

// PointOf returns the Point of s.
func PointOf(s blockstore.Snapshot) Point { return Point{s.View, s.Time.UnixNano()} }

// Time returns when the snapshot was taken.
func (p Point) Time() time.Time { return time.Unix(0, p.UnixNano).UTC() }

// Header describes an archive.
type Header struct {
	Cluster    string
	Volume     uint64 // always 0
	Name       string // of the snapshot
	Snapshot   Point
	Base       Point  // the snapshot to which the changes apply; zero in a full backup
	UsedBlocks uint64 // present in the snapshot
	NextInode  uint64 // every inode number in the snapshot is lower
	Recipients Digest
}

// Full reports whether the archive needs no other.
func (h Header) Full() bool { return h.Base == Point{} }

// Encrypted reports whether the frames are encrypted.
func (h Header) Encrypted() bool { return h.Recipients != Digest{} }

// Follows reports whether h holds the changes since base.
func (h Header) Follows(base Header) bool {
	return h.Cluster == base.Cluster && h.Volume == base.Volume && h.Base == base.Snapshot
}

func (h Header) encode() ([]byte, error) {
	if len(h.Cluster) > textLenMax || len(h.Name) > textLenMax {
		return nil, errors.New(errors.KindNameTooLong, "a cluster id or snapshot name is over %d bytes", textLenMax)
	}
	b := le.AppendUint16([]byte(headerMagic), version)
	b = le.AppendUint16(b, uint16(headerLenMin+len(h.Cluster)+len(h.Name)))
	for _, v := range []uint64{h.Volume, uint64(h.Snapshot.View), uint64(h.Snapshot.UnixNano),
		uint64(h.Base.View), uint64(h.Base.UnixNano), h.UsedBlocks, h.NextInode} {
		b = le.AppendUint64(b, v)
	}
	b = append(b, h.Recipients[:]...)
	for _, text := range []string{h.Cluster, h.Name} {
		b = append(append(b, byte(len(text))), text...)
	}
	return le.AppendUint32(b, crc.Checksum(b)), nil
}

// readHeader returns the header and its encoding. It returns io.EOF if r is empty.
func readHeader(r io.Reader) (Header, []byte, error) {
	b := make([]byte, headerPrefix)
	n, err := io.ReadFull(r, b)
	if seen := min(n, len(headerMagic)); string(b[:seen]) != headerMagic[:seen] {
		return Header{}, nil, errors.New(errors.KindForeign, "this is not a dfs backup")
	}
	if stderrors.Is(err, io.EOF) {
		return Header{}, nil, io.EOF
	} else if err != nil {
		return Header{}, nil, truncatedAt(0, err)
	}
	if v := le.Uint16(b[8:]); v > version {
		return Header{}, nil, errors.New(errors.KindTooNew,
			"the backup has format version %d, and this dfs reads up to %d: use a newer dfs", v, version)
	}
	length := int(le.Uint16(b[10:]))
	if length < headerLenMin {
		return Header{}, nil, damagedAt(0, "the header is too short")
	}
	b = append(b, make([]byte, length-headerPrefix)...)
	if _, err := io.ReadFull(r, b[headerPrefix:]); err != nil {
		return Header{}, nil, truncatedAt(0, err)
	}
	if le.Uint32(b[length-4:]) != crc.Checksum(b[:length-4]) {
		return Header{}, nil, damagedAt(0, "the checksum of the header is wrong")
	}
	h, err := decodeHeader(b[:length-4])
	return h, b, err
}

func decodeHeader(b []byte) (Header, error) {
	h := Header{
		Volume:     le.Uint64(b[12:]),
		Snapshot:   Point{blockstore.View(le.Uint64(b[20:])), int64(le.Uint64(b[28:]))},
		Base:       Point{blockstore.View(le.Uint64(b[36:])), int64(le.Uint64(b[44:]))},
		UsedBlocks: le.Uint64(b[52:]),
		NextInode:  le.Uint64(b[60:]),
		Recipients: Digest(b[68:headerFixedLen]),
	}
	rest := b[headerFixedLen:]
	for _, text := range []*string{&h.Cluster, &h.Name} {
		if len(rest) == 0 || int(rest[0]) >= len(rest) {
			return Header{}, damagedAt(0, "a name overruns the header")
		}
		end := 1 + int(rest[0])
		*text, rest = string(rest[1:end]), rest[end:]
	}
	switch {
	case len(rest) > 0 || le.Uint16(b[8:]) == 0 || h.Base.View >= h.Snapshot.View || h.NextInode > blockstore.InodeMax:
		return Header{}, damagedAt(0, "the header has invalid fields")
	case h.Volume != 0:
		return Header{}, errors.New(errors.KindTooNew,
			"the backup is of volume %d, and this dfs has only volume 0: use a newer dfs", h.Volume)
	}
	return h, nil
}

func damagedAt(offset int64, why string) error {
	return errors.New(errors.KindCorrupt, "the backup is damaged at byte %d: %s", offset, why)
}

// truncatedAt explains an early end of the input. Other errors pass unchanged.
func truncatedAt(offset int64, err error) error {
	if stderrors.Is(err, io.EOF) || stderrors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New(errors.KindCorrupt, "the backup is truncated: only its first %d bytes are usable", offset)
	}
	return err
}
