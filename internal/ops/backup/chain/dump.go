package chain

import (
	"context"
	"sync"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/fsimage/logical"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
	"dfs/wal"
)

// dump writes the frames of one archive. A frame ends only between chunks, so a dump can continue after any frame.
type dump struct {
	snapshots logical.Store
	header    archive.Header
	out       *archive.Writer
	encoder   *archive.Encoder
	// wrote is called after each frame with the bytes of blocks that were read for it.
	wrote func(read uint64)
}

// frameBuffer holds the blocks of a frame, and then its payload.
type frameBuffer [archive.BufferLen]byte

var frameBuffers = sync.Pool{New: func() any { return new(frameBuffer) }}

type encodedFrame struct {
	frame  archive.Frame
	buffer *frameBuffer
	read   uint64 // bytes
}

// run writes all frames after those that out has, and the index.
func (d *dump) run(ctx context.Context) error {
	err := flow.Pipeline(ctx, d.planFrames, d.encode, func(_ context.Context, e encodedFrame) error {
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

func (d *dump) planFrames(ctx context.Context, emit func(backup.Plan) error) error {
	var after *blockstore.ChunkID
	if last, ok := d.out.Last(); ok {
		after = new(blockstore.ChunkOf(last))
	}
	var p backup.Plan
	err := d.snapshots.Changes(ctx, d.header.Base.View, d.header.Snapshot.View, after, func(c blockstore.Change) error {
		if !p.Fits(c) {
			if err := emit(p); err != nil {
				return err
			}
			p = backup.Plan{}
		}
		p.Add(c)
		return nil
	})
	if err != nil || len(p.Extents) == 0 {
		return err
	}
	return emit(p)
}

// encode reads the blocks of a plan and makes its frame.
func (d *dump) encode(ctx context.Context, p backup.Plan) (encodedFrame, error) {
	buffer := frameBuffers.Get().(*frameBuffer)
	extents, err := backup.Fill(ctx, d.snapshots, d.header.Snapshot.View, p.Extents, buffer[:])
	if err != nil {
		return encodedFrame{}, err
	}
	frame, err := d.encoder.Encode(extents, buffer[:])
	return encodedFrame{frame, buffer, p.Written * wal.BlockSize}, err
}
