package fs

import (
	"cmp"
	"context"
	stderrors "errors"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// freeTurn is how many windows of a file are freed under one holding of its lock. All may take minutes, and who keeps a lock for so long that others
// want loses the session.
const freeTurn = 4

// errUnfinished ends such a turn. Whoever meets it lets the lock go, flushes, because others who want the lock would wait for that, and begins anew.
var errUnfinished = errors.New(errors.KindUnavailable, "blocks of a large file are still being freed")

// freeingAt is where a turn has ended.
type freeingAt struct {
	change uint64 // Inode.Change then: nobody has touched the file since if it is the same
	cursor contents.Cursor
}

// truncate sets the size of n, a regular file locked exclusive and loaded. change changes the inode in the same record, after
// the size and the times are set; means is what that record is for a thin client's request (replycache.go).
//
// A large one goes in steps: the first record sets the size and FlagTruncating and puts the inode on the orphan list; the following ones
// free a window each; the last one clears the flag and the list.
func (ss *session) truncate(ctx context.Context, c *Caller, n *node, size uint64, means completion, change func(t *tx, in *layout.Inode) error) error {
	if size > layout.MaxFileSize {
		return errors.Of(errors.KindFileTooBig)
	}
	if err := ss.settleTruncate(ctx, n, size); err != nil {
		return err
	}
	t := ss.newTx()
	defer t.done()
	t.completion = means
	t.noted = noted{by: c.user(), truncates: true}
	e, err := t.modify(ctx, n, false, nil)
	if err != nil {
		return err
	}
	inSteps, err := e.Truncate(size)
	if err != nil {
		return err
	}
	in := t.edit(n)
	if inSteps {
		t.addOrphan(n.ino, layout.OrphanTruncating)
	} else if n.in.Load().Flags&^in.Flags&layout.FlagTruncating != 0 {
		t.clearOrphan(n.ino, layout.OrphanTruncating)
	}
	if err := change(t, in); err != nil {
		return err
	}
	if err := t.commit(ctx); err != nil || !inSteps {
		return err
	}
	if err := ss.finishTruncate(ctx, n); err != nil {
		// The rest. The file has its size, and after an error the kernel would keep the old one. Nor may a truncation begin anew when the
		// session has ended: others may have written since.
		ss.reaper.reapLater(n.ino)
	}
	return nil
}

// settleTruncate finishes a truncation that was begun and not finished, by whomever, or does as much of it as must be done before bytes below end
// are changed and the file ends there. errUnfinished if that takes long.
func (ss *session) settleTruncate(ctx context.Context, n *node, end uint64) error {
	if in := n.in.Load(); in.Flags&layout.FlagTruncating == 0 || end <= in.TrimFrom*blockSize {
		return nil
	}
	return ss.finishTruncate(ctx, n)
}

// flushTurn is the flush after errUnfinished. It does not tell that the session has ended: whoever begins anew meets that.
func (ss *session) flushTurn(ctx context.Context) error {
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	if err := ss.queue.Flush(bctx, 0); !ss.hasReached(stateStopped) && !isSessionEnd(err) {
		return ss.waited(ctx, err, "flushing while blocks are freed")
	}
	return nil
}

// freeBefore is settleTruncate to its end, for a write. Others get the file in between: they do not wait for the write's last page, u, which the kernel may
// hold locked. That lies behind the end of the file, so nobody has read it.
func (ss *session) freeBefore(ctx context.Context, u use, end uint64) (err error) {
	n := ss.nodes.get(u.ino)
	defer ss.nodes.put(n)
	n.kernel.Park(u.io, func() {
		for err = errUnfinished; stderrors.Is(err, errUnfinished); {
			if err = ss.flushTurn(ctx); err != nil {
				return
			}
			err = ss.nodes.withInode(ctx, exclusive(n.ino), func(n *node, _ *layout.Inode) error {
				return ss.settleTruncate(ctx, n, end)
			})
		}
	})
	return err
}

// finishTruncate frees the blocks from TrimFrom on, window by window, and clears FlagTruncating. n is locked exclusive. It may be
// broken off anywhere and be called again, as after errUnfinished. Of a file that is being freed it leaves the last blocks.
func (ss *session) finishTruncate(ctx context.Context, n *node) error {
	ctx = WithoutClientRequest(ctx)
	var at contents.Cursor
	if n.freeing.change == n.in.Load().Change {
		at = n.freeing.cursor
	}
	for freed := 0; freed < freeTurn; {
		changed, done, err := ss.truncateWindow(ctx, n, &at)
		if errors.Is(err, errors.KindCorrupt) {
			t := ss.newTx()
			cleared, clearErr := t.clearDamage(ctx, n, n.in.Load().TrimFrom)
			t.done()
			if cleared {
				at = contents.Cursor{}
				continue
			}
			err = cmp.Or(clearErr, err)
		}
		if err != nil || done {
			return err
		}
		if changed {
			freed++
		}
		if freed > 0 && n.kernel.Revoking() {
			break // a revoke waits, and for the turn of every other operation that has the lock pinned, too
		}
	}
	n.freeing = freeingAt{n.in.Load().Change, at}
	return errUnfinished
}

func (ss *session) truncateWindow(ctx context.Context, n *node, at *contents.Cursor) (changed, done bool, err error) {
	t := ss.newTx()
	defer t.done()
	if changed, done, err = t.blocks.Edit(ctx, &n.data, t.edit(n)).TrimWindow(at); err != nil || !changed {
		return false, done, err
	}
	if done {
		t.clearOrphan(n.ino, layout.OrphanTruncating)
	}
	return true, done, t.commit(ctx)
}
