package chain

import (
	"context"
	"io"
	"sync"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// dump writes one archive.
type dump struct {
	snapshots logical.Store
	header    archive.Header
	encoder   *archive.Encoder
}

// frameBuffer holds the blocks of a frame, and then its payload.
type frameBuffer [archive.BufferLen]byte

var frameBuffers = sync.Pool{New: func() any { return new(frameBuffer) }}

type encodedFrame struct {
	frame  archive.Frame
	buffer *frameBuffer
	read   uint64 // bytes
}

// run writes the header, the frames and the index.
func (d *dump) run(ctx context.Context, out io.Writer, report flow.Reporter) (backup.Result, error) {
	result := backup.Result{Header: d.header}
	w, err := archive.NewWriter(out, d.header)
	if err != nil {
		return result, err
	}
	var total uint64 // unknown in an incremental backup
	if d.header.Full() {
		total = d.header.UsedBlocks * wal.BlockSize
	}
	err = flow.Pipeline(ctx, d.planFrames, d.encode, func(_ context.Context, e encodedFrame) error {
		if err := w.Append(e.frame); err != nil {
			return err
		}
		frameBuffers.Put(e.buffer)
		result.Read += e.read
		report.Advance(result.Read, total)
		return nil
	})
	if errors.Is(err, errors.KindStale) {
		err = errors.New(errors.KindStale, "a snapshot was removed while the backup read it; run the backup again: %w", err)
	} else if err == nil {
		err = w.Finish()
	}
	result.Written = uint64(w.Size())
	return result, err
}

func (d *dump) planFrames(ctx context.Context, emit func(backup.Plan) error) error {
	var p backup.Plan
	err := d.snapshots.Changes(ctx, d.header.Base.View, d.header.Snapshot.View, nil, func(c blockstore.Change) error {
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
