package fs

import (
	"context"
	"log/slog"

	"dfs/blockstore"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/direct"
	"dfs/fs/internal/stock"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/space"
)

// reservation is a session's room in the store. It asks the cluster when the stocks lack something.
type reservation struct {
	stock.Stocks
	be    *Backend
	queue *direct.Queue
	waits clusterWaits
	log   *slog.Logger
}

// reserve takes n blocks for a commit. KindNoSpace. A full store does not refuse the few blocks that are needed to
// remove anything from it: an orphan page, or the session of a thin client. Nor does it refuse a first write.
func (r *reservation) reserve(ctx context.Context, n int64, needed bool) error {
	if r.Blocks.TryTake(n) {
		return nil
	}
	bctx, cancel := r.waits.bound(ctx)
	defer cancel()
	err := r.Blocks.Take(bctx, n)
	if needed && errors.Is(err, errors.KindNoSpace) {
		return r.reserveBeyond(ctx, n)
	}
	return r.waits.waited(ctx, err, "reserving space")
}

func (r *reservation) reserveBeyond(ctx context.Context, n int64) error {
	bctx, cancel := r.waits.bound(ctx)
	defer cancel()
	for got := int64(0); got < n; got += blockstore.ReserveBeyondMax {
		if err := r.be.Store.ReserveBeyond(bctx, uint64(min(n-got, blockstore.ReserveBeyondMax))); err != nil {
			r.Blocks.Return(got)
			return r.waits.waited(ctx, err, "reserving space beyond the capacity")
		}
	}
	return nil
}

// fits refuses an allocation of several steps that cannot fit, before it fills the store. KindNoSpace.
func (r *reservation) fits(ctx context.Context, in *layout.Inode, blocks uint64) error {
	have := contents.DataBlocks(in)
	if blocks <= contents.WindowBlocks || blocks <= have {
		return nil
	}
	bctx, cancel := r.waits.bound(ctx)
	defer cancel()
	for flushed := false; ; flushed = true {
		sp, err := r.be.Store.Space(bctx)
		if err != nil {
			return r.waits.waited(ctx, err, "asking for the space")
		}
		free := space.Store{Capacity: sp.CapacityBlocks, Used: sp.UsedBlocks}.Free()
		if blocks-have <= free {
			return nil
		}
		if flushed {
			return errors.New(errors.KindNoSpace, "an allocation of %d blocks where %d are free: %w",
				blocks, free, stock.ErrFull)
		}
		if err := r.queue.Flush(bctx, 0); err != nil { // pending records may free blocks
			return r.waits.waited(ctx, err, "flushing before the store is called full")
		}
	}
}

// unreserve gives the unused blocks back.
func (r *reservation) unreserve(ctx context.Context) error {
	if unused := r.Blocks.TakeAll(); unused > 0 {
		return r.be.Store.Unreserve(ctx, uint64(unused))
	}
	return nil
}

// close is unreserve at the end of a session, and reports whether the cluster seems to answer. It waits no longer than
// the lease, because the end of the session frees the reservation too.
func (r *reservation) close(ctx context.Context) (reachable bool) {
	lease := r.be.Clerk.LeaseLeft()
	if lease <= 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	err := r.unreserve(ctx)
	if err != nil {
		r.log.Warn("could not release reserved space", "err", err)
	}
	return err == nil
}
