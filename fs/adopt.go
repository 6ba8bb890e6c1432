package fs

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
)

// adopt takes over the orphan list of a retired writer:
//
//  1. Lock the list, copy its entries to this writer's list, and trim its pages.
//  2. Unlock the list, since the rest may take long. Flush, and strike the retired writer.
//  3. Reap each orphan. One that is still open, or that an absent mount has locked, stays on this writer's list.
func (w *sweeper) adopt(ctx context.Context, writer blockstore.WriterID) (damaged error) {
	list, err := w.takeList(ctx, writer)
	if err != nil {
		return err
	}
	for _, o := range list {
		if err := w.ss.reaper.reap(ctx, o.Ino); isDamage(err) {
			damaged = err
		} else if unlessDeclined(err) != nil {
			return err
		}
	}
	return damaged
}

// takeList does the first two steps of adopt, and returns the list's entries.
func (w *sweeper) takeList(ctx context.Context, writer blockstore.WriterID) ([]layout.Orphan, error) {
	ss := w.ss
	// The store may still lack an earlier attempt's trim. Its pages would then be counted as freed twice.
	if err := ss.flush(ctx, 0); err != nil {
		return nil, err
	}
	id := lockserver.LockOrphans + lockserver.LockID(writer)
	if err := ss.be.Clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Exclusive}); err != nil {
		return nil, err
	}
	list, pages, err := w.adoptPages(ctx, writer, id)
	ss.be.Clerk.Unpin(id)
	if err != nil {
		return nil, err
	}
	if pages > 0 {
		if err := ss.flush(ctx, 0); err != nil {
			return nil, err
		}
	}
	return list, ss.be.Store.ForgetRetired(ctx, writer)
}

// predecessorsMax bounds sweeper.predecessors. Only sessions that end before their first sweep need more than one.
const predecessorsMax = 16

// succeed notes the orphan lists that the same mount's earlier sessions may have left.
func (w *sweeper) succeed(old *session) {
	writers := slices.Clone(old.sweeper.predecessors)
	if old.guard.mayBeAbsent() && old.orph.hasPages() {
		writers = append(writers, old.be.Clerk.Session().Writer)
	}
	w.predecessors = writers[max(0, len(writers)-predecessorsMax):]
}

// adoptPages moves the entries of a locked list to this writer's list. It returns them and their number of pages.
func (w *sweeper) adoptPages(ctx context.Context, writer blockstore.WriterID, id lockserver.LockID) (all []layout.Orphan, pages uint64, err error) {
	if all, pages, err = w.readOrphanList(ctx, writer, id); err != nil || pages == 0 {
		return nil, 0, err
	}
	for _, o := range all {
		if err := w.inherit(ctx, o); err != nil {
			return nil, 0, err
		}
	}
	t := w.ss.newTx()
	defer t.done()
	t.kind = txUnchecked
	t.op.Trims = append(t.op.Trims, orphanPages(writer, pages))
	t.delta -= int64(pages)
	return all, pages, t.commit(ctx)
}

// readOrphanList reads the list of a retired writer. The caller has pinned its lock, id.
func (w *sweeper) readOrphanList(ctx context.Context, writer blockstore.WriterID, id lockserver.LockID) (all []layout.Orphan, pages uint64, err error) {
	for ; ; pages++ {
		block, err := w.ss.reader.fetchBlock(ctx, layout.OrphanAddr(uint64(writer), pages), w.ss.nodes.minIndex(id))
		if err != nil {
			return nil, 0, err
		}
		list, err := layout.DecodeOrphans(uint64(writer), block)
		if errors.Is(err, errors.KindNotExist) {
			return all, pages, nil
		}
		if err != nil {
			return nil, 0, err
		}
		all = append(all, slices.DeleteFunc(list, func(o layout.Orphan) bool { return o.Ino == 0 })...)
	}
}

// inherit adds an entry to this writer's list. It does not read the inode, which might mean a wait. reap clears an
// entry that is out of date.
func (w *sweeper) inherit(ctx context.Context, o layout.Orphan) error {
	t := w.ss.newTx()
	defer t.done()
	t.addOrphan(o.Ino, o.Kind)
	return t.commit(ctx)
}
