package backup

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/ops/backup/archive"
	"dfs/wal"
)

// dump writes the frames of one archive. A frame ends only between chunks, so a dump can continue after any frame.
type dump struct {
	snapshots blockstore.SnapshotReader
	header    archive.Header
	out       *archive.Writer
	encoder   *archive.Encoder
	// wrote is called after each frame with the bytes of blocks that were read for it.
	wrote func(read uint64)
}

// frameBuffer holds the blocks of a frame, and then its payload.
type frameBuffer [archive.BufferLen]byte

var frameBuffers = sync.Pool{New: func() any { return new(frameBuffer) }}

// plan is what one frame will cover: ascending extents of kinds Data, still without bytes, and Trim.
type plan struct {
	extents []archive.Extent
	written uint64 // blocks to read
	changed uint64 // bounds the frame's extents: one for each block to read and each run of trims
}

type encodedFrame struct {
	frame  archive.Frame
	buffer *frameBuffer
	read   uint64 // bytes
}

// run writes all frames after those that out has, and the index.
func (d *dump) run(ctx context.Context) error {
	err := pipeline(ctx, d.planFrames, d.encode, func(_ context.Context, e encodedFrame) error {
		if err := d.out.Append(e.frame); err != nil {
			return err
		}
		frameBuffers.Put(e.buffer)
		d.wrote(e.read)
		return nil
	})
	if errors.Is(err, errors.KindStale) {
		return errors.New(errors.KindStale, "a snapshot was removed while the backup read it; run the backup again: %w", err)
	} else if err != nil {
		return err
	}
	return d.out.Finish()
}

func (d *dump) planFrames(ctx context.Context, emit func(plan) error) error {
	var after *blockstore.ChunkID
	if last, ok := d.out.Last(); ok {
		after = new(blockstore.ChunkOf(last))
	}
	var p plan
	err := eachChange(ctx, d.snapshots, d.header.Base.View, d.header.Snapshot.View, after, func(c blockstore.Change) error {
		if p.written+countBits(c.Written, 0, c.Span().Count) > archive.DataBlocksMax ||
			p.changed+blockstore.ChunkBlocks > archive.ExtentsMax {
			if err := emit(p); err != nil {
				return err
			}
			p = plan{}
		}
		p.add(c)
		return nil
	})
	if err != nil || len(p.extents) == 0 {
		return err
	}
	return emit(p)
}

func (p *plan) add(c blockstore.Change) {
	span := c.Span()
	for i := range span.Count {
		a, before := wal.Addr{VDisk: span.VDisk, Block: span.Block + i}, len(p.extents)
		if hasBit(c.Written, i) {
			p.extents = appendBlock(p.extents, archive.Data, a, nil)
			p.written++
			p.changed++
		} else if hasBit(c.Trimmed, i) {
			p.extents = appendBlock(p.extents, archive.Trim, a, nil)
			p.changed += uint64(len(p.extents) - before)
		}
	}
}

// encode reads the blocks of a plan and makes its frame.
func (d *dump) encode(ctx context.Context, p plan) (encodedFrame, error) {
	buffer := frameBuffers.Get().(*frameBuffer)
	data := buffer[:p.written*wal.BlockSize]
	if err := d.read(ctx, p, data); err != nil {
		return encodedFrame{}, err
	}
	var extents []archive.Extent
	for _, e := range p.extents {
		if e.Kind == archive.Data {
			extents, data = appendRead(extents, e.Span, data), data[e.Count*wal.BlockSize:]
		} else {
			extents = append(extents, e)
		}
	}
	frame, err := d.encoder.Encode(extents, buffer[:])
	return encodedFrame{frame, buffer, p.written * wal.BlockSize}, err
}

// read fills data with the blocks of a plan's Data extents.
func (d *dump) read(ctx context.Context, p plan, data []byte) error {
	var spans []blockstore.ReadSpan
	for _, e := range p.extents {
		if e.Kind == archive.Data {
			spans = append(spans, e.Span)
		}
	}
	if len(spans) == 0 {
		return nil
	}
	blocks := slices.Collect(slices.Chunk(data, wal.BlockSize))
	return bounded(ctx, func(ctx context.Context) error {
		return blockstore.ReadInto(ctx, d.snapshots.At(d.header.Snapshot.View), spans, 0, blocks)
	})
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
	return append(extents, archive.Extent{Kind: kind, Span: wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}, Data: data})
}
