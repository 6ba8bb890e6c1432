package fs

import (
	"context"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/space"
)

// admitOverwrites takes room for the blocks that the assembled operation writes beyond those that it allocates.
func (t *tx) admitOverwrites(ctx context.Context, delta int64) error {
	ss := t.ss
	t.overwrite = space.Overwrite{Blocks: t.op.BlocksWritten() - max(0, delta), Removal: t.removes(delta)}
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

// removes reports whether the operation frees blocks, removes a name or changes the orphan list. A move does not count.
func (t *tx) removes(delta int64) bool {
	if delta < 0 || t.needed {
		return t.adopts == nil
	}
	for i := range t.inodes {
		if ti := &t.inodes[i]; ti.old != nil && (ti.new.Nlink < ti.old.Nlink ||
			ti.old.MapPages > 0 && contents.DataBlocks(ti.new) < contents.DataBlocks(ti.old)) {
			return true
		}
	}
	return len(t.orph) > 0
}
