package replsync

import (
	"context"
	"sync"

	"dfs/blockstore"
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
	c.stored += int64(len(l.Data))
	if l.Next == 0 {
		c.copier.update(func(p *Progress) {
			p.ChunksDone++
			p.ChunksPulled++
		})
	}
	return nil
}

// startFetching fetches the chunks in parallel into out, until ctx ends.
func (c *pull) startFetching(ctx context.Context, wg *sync.WaitGroup, want []blockstore.ChunkID, out chan<- fetched) {
	stacks := &stackFetcher{pull: c, out: out, large: make(chan struct{}, 1)}
	ids := make(chan blockstore.ChunkID)
	for range min(c.copier.limits.CatchUpParallel, len(want)) {
		wg.Go(func() {
			for id := range ids {
				stacks.fetch(ctx, id)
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
