package archive

import (
	"cmp"

	"dfs/fs/fsimage"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// Limits of one frame.
const (
	ExtentsMax      = 4096
	DataBlocksMax   = 256               // over all extents of kind Data
	ExtentBlocksMax = wal.SpanBlocksMax // of one extent
)

// The content of a frame, before compression:
//
//	u32 number of extents
//	each extent: u8 kind, u64 vdisk, u64 block, u32 count
//	the blocks of the Data extents, in order
const (
	extentLen     = 21
	contentLenMax = 4 + ExtentsMax*extentLen + DataBlocksMax*wal.BlockSize
)

// Extent is a run of blocks of one kind. The extents of an archive ascend and do not overlap.
type Extent = fsimage.Extent

// Kind is what an extent says about its blocks.
type Kind = fsimage.Kind

// The kinds of extent.
const (
	Data = fsimage.Data
	Zero = fsimage.Zero
	Trim = fsimage.Trim
)

// Compare orders addresses by vdisk, then by block.
func Compare(a, b wal.Addr) int {
	return cmp.Or(cmp.Compare(a.VDisk, b.VDisk), cmp.Compare(a.Block, b.Block))
}

// appendSpans appends the content up to the blocks.
func appendSpans(b []byte, extents []Extent) []byte {
	b = le.AppendUint32(b, uint32(len(extents)))
	for _, e := range extents {
		b = le.AppendUint64(append(b, byte(e.Kind)), e.VDisk)
		b = le.AppendUint32(le.AppendUint64(b, e.Block), uint32(e.Count))
	}
	return b
}

func appendContent(b []byte, extents []Extent) []byte {
	b = appendSpans(b, extents)
	for _, e := range extents {
		b = append(b, e.Data...)
	}
	return b
}

// decodeContent returns at least one extent. The data aliases b.
func decodeContent(b []byte) ([]Extent, error) {
	if len(b) < 4 {
		return nil, errors.New(errors.KindCorrupt, "the frame is empty")
	}
	n := int(le.Uint32(b))
	if n == 0 || n > ExtentsMax || len(b) < 4+n*extentLen {
		return nil, errors.New(errors.KindCorrupt, "the frame cannot have %d extents", n)
	}
	extents, data := make([]Extent, n), b[4+n*extentLen:]
	if len(data) > DataBlocksMax*wal.BlockSize {
		return nil, errors.New(errors.KindCorrupt, "the frame has too much data")
	}
	for i := range extents {
		raw := b[4+i*extentLen:]
		e := Extent{Kind: Kind(raw[0])}
		e.VDisk, e.Block, e.Count = le.Uint64(raw[1:]), le.Uint64(raw[9:]), uint64(le.Uint32(raw[17:]))
		if e.Kind < Data || e.Kind > Trim || e.Count == 0 || e.Count > ExtentBlocksMax ||
			e.Block > wal.BlocksMax-e.Count || i > 0 && Compare(extents[i-1].Last(), e.First()) >= 0 {
			return nil, errors.New(errors.KindCorrupt, "extent %d of the frame is invalid", i)
		}
		if e.Kind == Data {
			size := int(e.Count) * wal.BlockSize
			if size > len(data) {
				return nil, errors.New(errors.KindCorrupt, "extent %d of the frame lacks its data", i)
			}
			e.Data, data = data[:size:size], data[size:]
		}
		extents[i] = e
	}
	if len(data) > 0 {
		return nil, errors.New(errors.KindCorrupt, "the frame has data that belongs to no extent")
	}
	return extents, nil
}
