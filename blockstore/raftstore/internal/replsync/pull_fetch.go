package replsync

import (
	"context"
	"sync"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// fetched is a source's reply for one layer.
type fetched struct {
	PeerLayer
	err error
}

// fetch fetches the chunks in parallel and stores them. The layers of one chunk arrive in order.
func (c *pull) fetch(ctx context.Context, want []blockstore.ChunkID) error {
	ctx, cancel := context.WithCancel(ctx)
	out := make(chan fetched)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	c.startFetching(ctx, &wg, want, out)
	for left := len(want); left > 0; {
		var f fetched
		select {
		case f = <-out:
		case <-ctx.Done():
			return ctx.Err()
		}
		if f.err != nil {
			return f.err
		}
		if err := c.store(&f.PeerLayer); err != nil {
			return err
		}
		if f.Next == 0 {
			left--
		}
	}
	return nil
}

// store puts a fetched layer. The layer lacks the snapshots that the source has deleted, so the floor must also cover
// the source's last deletion.
func (c *pull) store(l *PeerLayer) error {
	c.applied = max(c.applied, l.Applied)
	if err := c.noteFloor(max(l.LastIndex, l.LastDeletion)); err != nil {
		return err
	}
	if err := c.put(l.Layer); err != nil {
		return err
	}
	c.copier.update(func(p *Progress) {
		if l.Next == 0 {
			p.ChunksDone++
			p.ChunksPulled++
		}
		p.Bytes += uint64(len(l.Data))
	})
	return nil
}

// startFetching fetches the chunks in parallel into out, until ctx ends.
func (c *pull) startFetching(ctx context.Context, wg *sync.WaitGroup, want []blockstore.ChunkID, out chan<- fetched) {
	ids := make(chan blockstore.ChunkID)
	for range min(c.copier.limits.CatchUpParallel, len(want)) {
		wg.Go(func() {
			for id := range ids {
				c.fetchStack(ctx, id, out)
			}
		})
	}
	wg.Go(func() {
		defer close(ids)
		for _, id := range want {
			select {
			case ids <- id:
			case <-ctx.Done():
				return
			}
		}
	})
}

// fetchStack sends the layers of a chunk to out, or an error. It starts again if the source deletes the snapshot at
// which the next layer begins.
func (c *pull) fetchStack(ctx context.Context, id blockstore.ChunkID, out chan<- fetched) {
	for from := blockstore.View(0); ; {
		l, err := c.fetchLayer(ctx, id, from)
		if from != 0 && errors.Is(err, errors.KindStale) {
			from = 0
			continue
		}
		select {
		case out <- fetched{l, err}:
		case <-ctx.Done():
			return
		}
		if from = l.Next; from == 0 || err != nil {
			return
		}
	}
}

func (c *pull) fetchLayer(ctx context.Context, id blockstore.ChunkID, from blockstore.View) (PeerLayer, error) {
	ctx, cancel := progress.WithTimeout(ctx, pullTimeout)
	defer cancel()
	l, err := c.copier.sources.fetcher.FetchLayer(ctx, c.source,
		LayerRequest{Chunk: id, From: from, MinApplied: c.goal.index, WithLost: c.takeLost})
	switch {
	case err != nil:
	case l.ChunkID != id || l.From != from || l.Next != 0 && l.Next <= from:
		err = errors.New(errors.KindCorrupt, "asked for chunk %v from snapshot %d, got %v from %d", id, from, l.ChunkID, l.From)
	case len(l.Lost) > 0:
		c.copier.log.Error("blocks are copied as damaged: no replica gave a good copy", "vdisk", id.VDisk, "chunk",
			id.Chunk, "source", c.source)
	case len(l.Data) == 0:
		l.Present = emptyChunk(id).Present
	}
	return l, err
}
