package backup

import (
	"bytes"
	"context"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/wal"
)

// Plan is what one frame will cover: ascending extents of kinds Data, still without bytes, and Trim.
type Plan struct {
	Extents []archive.Extent
	Written uint64 // blocks to read
	changed uint64 // bounds the frame's extents: one for each block to read and each run of trims
}

// Fits reports whether the frame has room for c.
func (p *Plan) Fits(c blockstore.Change) bool {
	return p.Written+logical.CountBits(c.Written, 0, c.Span().Count) <= archive.DataBlocksMax &&
		p.changed+blockstore.ChunkBlocks <= archive.ExtentsMax
}

// Add appends the blocks of c.
func (p *Plan) Add(c blockstore.Change) {
	span := c.Span()
	for i := range span.Count {
		a, before := wal.Addr{VDisk: span.VDisk, Block: span.Block + i}, len(p.Extents)
		if logical.HasBit(c.Written, i) {
			p.Extents = appendBlock(p.Extents, archive.Data, a, nil)
			p.Written++
			p.changed++
		} else if logical.HasBit(c.Trimmed, i) {
			p.Extents = appendBlock(p.Extents, archive.Trim, a, nil)
			p.changed += uint64(len(p.Extents) - before)
		}
	}
}

// Fill reads the planned Data extents into buffer, and splits them into Data and Zero extents. Other extents pass.
func Fill(ctx context.Context, s logical.Store, v blockstore.View, planned []archive.Extent, buffer []byte,
) (extents []archive.Extent, err error) {
	var spans []wal.Span
	for _, e := range planned {
		if e.Kind == archive.Data {
			spans = append(spans, e.Span)
		}
	}
	if err := s.Read(ctx, v, spans, buffer); err != nil {
		return nil, err
	}
	for _, e := range planned {
		if e.Kind == archive.Data {
			extents, buffer = appendRead(extents, e.Span, buffer), buffer[e.Count*wal.BlockSize:]
		} else {
			extents = append(extents, e)
		}
	}
	return extents, nil
}

var zeroBlock [wal.BlockSize]byte

// appendRead splits one span into Zero and Data extents. The span's blocks are at the start of data.
func appendRead(extents []archive.Extent, span wal.Span, data []byte) []archive.Extent {
	var runs []archive.Extent
	for i := range span.Count {
		a, block := wal.Addr{VDisk: span.VDisk, Block: span.Block + i}, data[i*wal.BlockSize:][:wal.BlockSize]
		if bytes.Equal(block, zeroBlock[:]) {
			runs = appendBlock(runs, archive.Zero, a, nil)
		} else {
			runs = appendBlock(runs, archive.Data, a, block)
		}
	}
	return append(extents, runs...)
}

// appendBlock extends the last extent by one block if it can. The data of consecutive blocks must be consecutive in
// one buffer.
func appendBlock(extents []archive.Extent, kind archive.Kind, a wal.Addr, data []byte) []archive.Extent {
	if n := len(extents); n > 0 {
		e := &extents[n-1]
		if e.Kind == kind && e.VDisk == a.VDisk && e.Block+e.Count == a.Block && e.Count < archive.ExtentBlocksMax {
			e.Count++
			e.Data = e.Data[:len(e.Data)+len(data)]
			return extents
		}
	}
	return append(extents, archive.Extent{Kind: kind, VDisk: a.VDisk, Block: a.Block, Count: 1, Data: data})
}
