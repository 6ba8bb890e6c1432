package fs

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/internal/space"
	"dfs/wal"
)

// overwriteSource connects space.Overwrites to a session.
type overwriteSource struct {
	ss    *session
	store blockstore.HeadroomSource // nil: the store has no snapshots
}

func newOverwrites(ss *session) *space.Overwrites {
	store, _ := ss.be.Store.(blockstore.HeadroomSource)
	return space.NewOverwrites(overwriteSource{ss, store})
}

func (s overwriteSource) Durable() wal.Gen { return s.ss.be.Log.Durable() }

func (s overwriteSource) FlushTo(ctx context.Context, gen wal.Gen) error {
	return s.ss.be.Log.Flush(ctx, gen)
}

func (s overwriteSource) Headroom() blockstore.Headroom {
	if s.store == nil {
		return blockstore.Unlimited
	}
	return s.store.Headroom()
}

// Settle first gives the session's unused reservation back, because an overwrite cannot draw on it.
func (s overwriteSource) Settle(ctx context.Context) error {
	if s.store == nil {
		return nil
	}
	if unused := s.ss.blocks.TakeAll(); unused > 0 {
		if err := s.ss.be.Store.Unreserve(ctx, uint64(unused)); err != nil {
			return err
		}
	}
	return s.store.SettleHeadroom(ctx)
}

// admitOverwrites takes room for the blocks that the assembled operation writes beyond those that it allocates.
func (t *tx) admitOverwrites(ctx context.Context, delta int64) error {
	ss := t.ss
	t.overwrite = space.Overwrite{Blocks: t.op.BlocksWritten() - max(0, delta), Removal: delta < 0 || t.needed || t.unlinks()}
	if ss.overwrites.TryTake(t.overwrite) {
		return nil
	}
	if t.optional {
		return space.ErrFull
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	return ss.waited(ctx, ss.overwrites.Take(bctx, t.overwrite), "waiting for room to overwrite blocks")
}

// unlinks reports whether the operation removes a name or changes the orphan list.
func (t *tx) unlinks() bool {
	for i := range t.inodes {
		if ti := &t.inodes[i]; ti.old != nil && ti.new.Nlink < ti.old.Nlink {
			return true
		}
	}
	return len(t.orph) > 0
}
