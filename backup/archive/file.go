package archive

import (
	stderrors "errors"
	"io"
	"sort"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// File reads a complete archive at any address.
type File struct {
	Header Header
	framing
	in      io.ReaderAt
	entries []indexEntry
	end     int64 // offset of the index
}

// OpenFile reads the header and the index of the archive that fills the first size bytes of in. If only the index is
// unusable, the error comes with a File that has nothing but its Header.
func OpenFile(in io.ReaderAt, size int64) (*File, error) {
	h, b, err := readHeader(io.NewSectionReader(in, 0, size))
	if err != nil {
		return nil, truncatedAt(0, err)
	}
	f := &File{Header: h, framing: framingOf(b), in: in}
	return f, f.readIndex(int64(len(b)), size)
}

func (f *File) readIndex(headerLen, size int64) error {
	incomplete := errors.New(errors.KindCorrupt, "the backup is truncated or damaged: it does not end with its index")
	var tail [8]byte
	if n, err := f.in.ReadAt(tail[:], size-8); n < len(tail) {
		return truncatedAt(headerLen, err)
	}
	f.end = int64(le.Uint64(tail[:]))
	if f.end < headerLen || f.end > size-headLen {
		return incomplete
	}
	r := io.NewSectionReader(f.in, f.end, size-f.end)
	h, err := f.readHead(r, f.end)
	if errors.Is(err, errors.KindCorrupt) || err == nil && (!h.isIndex || h.end() != size) {
		return incomplete
	} else if err != nil {
		return err
	}
	index, err := h.readPayload(r)
	if err != nil {
		return err
	}
	f.entries, err = decodeIndex(index, headerLen)
	return err
}

// Place locates a frame in a File.
type Place struct {
	First, Last wal.Addr
	offset      int64
}

// ErrPastEnd reports that an archive has no block at or after an address.
var ErrPastEnd = stderrors.New("no further frame")

// Find locates the first frame whose last block is at or after a.
func (f *File) Find(a wal.Addr) (Place, error) {
	if len(f.entries) == 0 {
		return Place{}, ErrPastEnd
	}
	i := sort.Search(len(f.entries), func(i int) bool { return Compare(f.entries[i].first, a) > 0 })
	for offset := f.entries[max(i-1, 0)].offset; offset < f.end; {
		h, err := f.readHead(io.NewSectionReader(f.in, offset, headLen), offset)
		if err != nil {
			return Place{}, err
		}
		if h.isIndex || h.end() > f.end {
			return Place{}, damagedAt(offset, "a frame overlaps the index")
		}
		if Compare(h.Last, a) >= 0 {
			return Place{First: h.First, Last: h.Last, offset: offset}, nil
		}
		offset = h.end()
	}
	return Place{}, ErrPastEnd
}

// Read returns the frame at a place that Find gave.
func (f *File) Read(p Place) (Frame, error) {
	r := io.NewSectionReader(f.in, p.offset, f.end-p.offset)
	h, err := f.readHead(r, p.offset)
	if err != nil {
		return Frame{}, err
	}
	return h.readPayload(r)
}
