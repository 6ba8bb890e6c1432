package filerpc

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/pace"
	"dfs/wal"
)

// CheckPaced checks a snapshot, and rests between its reads. An unfinished restore is no
// damage, and gives KindNotSupported.
func (c *Checker) CheckPaced(ctx context.Context, view blockstore.View, pacer *pace.Pacer) (*fsck.Report, error) {
	super := []wal.Span{{VDisk: layout.SuperVDisk, Count: 1}}
	if read, _, err := c.replica.LocalAt(view).ReadLocal(ctx, super, uint64(view)); err == nil { // else the check reports it
		if _, err := layout.DecodeSuper(read[0].Data); errors.Is(err, errors.KindBusy) {
			return nil, errors.New(errors.KindNotSupported, "a restore has not ended")
		}
	}
	paced := *c
	paced.replica = pacedSnapshots{c.replica, pacer}
	// The survey of the pool's disks reads no block, but reports its progress often.
	return paced.checkSnapshot(ctx, view, fsck.Options{Progress: func(string, uint64) { pacer.Rest(ctx) }})
}

type pacedSnapshots struct {
	Holdable
	pacer *pace.Pacer
}

func (p pacedSnapshots) LocalAt(view blockstore.View) blockstore.LocalReader {
	return pacedReader{p.Holdable.LocalAt(view), p.pacer}
}

type pacedReader struct {
	blockstore.LocalReader
	pacer *pace.Pacer
}

func (p pacedReader) ReadLocal(ctx context.Context, spans []wal.Span, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
	p.pacer.Rest(ctx)
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	return p.LocalReader.ReadLocal(ctx, spans, minIndex)
}
