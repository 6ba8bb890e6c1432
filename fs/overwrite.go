package fs

import (
	"context"

	"dfs/fs/internal/space"
)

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
