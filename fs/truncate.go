package fs

import (
	"context"
	stderrors "errors"

	"dfs/fs/layout"
	"dfs/internal/errors"
	"dfs/wal"
)

// trimWindow is how many blocks (256 MiB) one record of a large truncation frees.
const trimWindow = 65536

// freeTurn is how many windows of a file are freed under one holding of its lock. All may take minutes, and who keeps a lock for so long that others
// want loses the session.
const freeTurn = 4

// errUnfinished ends such a turn. Whoever meets it lets the lock go, flushes, because others who want the lock would wait for that, and begins anew.
var errUnfinished = errors.New(errors.KindUnavailable, "blocks of a large file are still being freed")

// freeingAt is where a turn has ended.
type freeingAt struct {
	change uint64 // Inode.Change then: nobody has touched the file since if it is the same
	pos    uint64 // the next block to free
	below  uint64 // how many blocks of data are kept
}

// dataBlocks is how many of an inode's blocks hold file data.
func dataBlocks(in *layout.Inode) uint64 {
	n := in.Blocks
	in.XattrBlocks(func(_, count uint64) { n -= count })
	return n
}

// truncate sets the size of n, a regular file locked exclusive and loaded. change, if not nil, changes the inode in the same record, after
// the size and the times are set; means is what that record is for a thin client's request (replycache.go).
//
// A large one goes in steps: the first record sets the size and FlagTruncating and puts the inode on the orphan list; the following ones
// free a window each; the last one clears the flag and the list.
func (ss *session) truncate(ctx context.Context, n *node, size uint64, means completion, change func(t *tx, in *layout.Inode) error) error {
	if size > layout.MaxFileSize {
		return errors.Of(errors.KindFileTooBig)
	}
	if err := ss.settleTruncate(ctx, n, size); err != nil {
		return err
	}
	t := ss.newTx()
	defer t.done()
	t.completion = means
	in := t.edit(n)
	commit := func() error {
		if change != nil {
			if err := change(t, in); err != nil {
				return err
			}
		}
		return t.commit(ctx)
	}
	if err := ss.clearPriv(ctx, t, n, in, false); err != nil {
		return err
	}
	ss.stampChange(in, true)
	if in.Flags&layout.FlagInline != 0 && size <= uint64(in.InlineRoom()) {
		fresh := make([]byte, size)
		copy(fresh, in.Inline)
		in.Inline, in.Size = fresh, size
		return commit()
	}
	if in.Flags&layout.FlagInline != 0 {
		if err := spillFile(ctx, t, n, in); err != nil {
			return err
		}
	}
	old := in.Size
	in.Size = size
	if size > old || dataBlocks(in) == 0 {
		if size == 0 {
			in.Flags |= layout.FlagInline
		}
		return commit()
	}
	return ss.shrink(ctx, t, n, in, commit)
}

// shrink frees what lies behind the new size, which in has already, and commits.
func (ss *session) shrink(ctx context.Context, t *tx, n *node, in *layout.Inode, commit func() error) error {
	keep := (in.Size + blockSize - 1) / blockSize
	if tail := int(in.Size % blockSize); tail != 0 {
		there, err := ss.isPresent(ctx, n, keep-1)
		if err != nil {
			return err
		}
		if there {
			if err := ss.patch(ctx, t, n, keep-1, tail, zeroBlock[tail:]); err != nil {
				return err
			}
		}
	}
	below, err := ss.countPresent(ctx, n, 0, keep)
	if err != nil {
		return err
	}
	above := dataBlocks(in) - below
	if above <= freeWholeBlocks {
		if err := ss.trimFrom(ctx, t, n, in, keep, above); err != nil {
			return err
		}
		return commit()
	}
	in.Flags |= layout.FlagTruncating
	in.TrimFrom = keep
	t.addOrphan(n.ino, layout.OrphanTruncating)
	if err := commit(); err != nil {
		return err
	}
	if err := ss.finishTruncate(ctx, n); err != nil {
		// The rest. The file has its size, and after an error the kernel would keep the old one. Nor may a truncation begin anew when the
		// session has ended: others may have written since.
		ss.reaper.reapLater(n.ino)
	}
	return nil
}

// trimFrom frees the `above` present data blocks from block keep on, which ends a truncation in steps.
func (ss *session) trimFrom(ctx context.Context, t *tx, n *node, in *layout.Inode, keep, above uint64) error {
	if keep%presenceChunkBlocks != 0 {
		// The chunk that is cut must be known: the store cannot be asked about it until this record is applied.
		if _, err := ss.presenceOf(ctx, n, keep/presenceChunkBlocks); err != nil {
			return err
		}
	}
	if above > 0 {
		t.trims = append(t.trims, txTrim{span: wal.Span{VDisk: n.ino, Block: keep, Count: layout.DataBlocksMax - keep}})
		in.Blocks -= above
	}
	t.marks = append(t.marks, txMark{n: n, first: keep, toEnd: true})
	if in.Size == 0 {
		in.Flags |= layout.FlagInline
	}
	if in.Flags&layout.FlagTruncating != 0 {
		in.Flags &^= layout.FlagTruncating
		in.TrimFrom = 0
		t.clearOrphan(n.ino, layout.OrphanTruncating)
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
	if err := ss.be.Log.Flush(bctx, 0); ss.ctx.Err() == nil && !isSessionEnd(err) {
		return ss.waited(ctx, err, "flushing while blocks are freed")
	}
	return nil
}

// freeBefore is settleTruncate to its end, for a write. Others get the file in between: they do not wait for the write's last page, u, which the kernel may
// hold locked. That lies behind the end of the file, so nobody has read it.
func (ss *session) freeBefore(ctx context.Context, u use, end uint64) (err error) {
	n := ss.node(u.ino)
	defer ss.put(n)
	n.kernel.Park(u.io, func() {
		for err = errUnfinished; stderrors.Is(err, errUnfinished); {
			if err = ss.flushTurn(ctx); err != nil {
				return
			}
			err = ss.do1(ctx, exclusive(n.ino), func(n *node) error {
				if _, err := ss.load(ctx, n); err != nil {
					return err
				}
				return ss.settleTruncate(ctx, n, end)
			})
		}
	})
	return err
}

// finishTruncate frees the blocks from TrimFrom on, window by window, and clears FlagTruncating. n is locked exclusive. It may be
// broken off anywhere and be called again, as after errUnfinished. Of a file that is being freed it leaves the last blocks.
func (ss *session) finishTruncate(ctx context.Context, n *node) error {
	ctx = withoutClientRequest(ctx)
	at := n.freeing
	if in := n.in.Load(); at.change != in.Change {
		below, err := ss.countPresent(ctx, n, 0, in.TrimFrom)
		if err != nil {
			return err
		}
		at = freeingAt{pos: in.TrimFrom, below: below}
	}
	for freed := 0; freed < freeTurn; {
		before := n.in.Load()
		done, next, err := ss.truncateWindow(ctx, n, at.pos, at.below)
		if err != nil || done {
			return err
		}
		if n.in.Load() != before {
			freed++
		}
		at.pos = next
		if freed > 0 && n.kernel.Revoking() {
			break // a revoke waits, and for the turn of every other operation that has the lock pinned, too
		}
	}
	at.change = n.in.Load().Change
	n.freeing = at
	return errUnfinished
}

func (ss *session) truncateWindow(ctx context.Context, n *node, pos, below uint64) (done bool, next uint64, err error) {
	t := ss.newTx()
	defer t.done()
	in := t.edit(n)
	above := dataBlocks(in) - below
	if above <= freeWholeBlocks || pos >= layout.DataBlocksMax {
		if in.Freeing() {
			return true, 0, nil
		}
		if err := ss.trimFrom(ctx, t, n, in, in.TrimFrom, above); err != nil {
			return false, 0, err
		}
		return true, 0, t.commit(ctx)
	}
	if pos%(1<<20) == 0 {
		if there, err := ss.countPresent(ctx, n, pos, 1<<20); err != nil || there == 0 {
			if err == nil {
				next, err = ss.nextPresent(ctx, n, pos+1<<20, layout.DataBlocksMax)
			}
			return false, next, err
		}
	}
	stop := min((pos/trimWindow+1)*trimWindow, layout.DataBlocksMax)
	there, err := ss.present(ctx, n, pos, stop-pos)
	if err != nil || there == 0 {
		return false, stop, err
	}
	t.trims = append(t.trims, txTrim{span: wal.Span{VDisk: n.ino, Block: pos, Count: stop - pos}})
	in.Blocks -= there
	if !in.Freeing() { // of such a one TrimFrom says that it is
		in.TrimFrom = stop
	}
	t.marks = append(t.marks, txMark{n: n, first: pos, count: stop - pos})
	return false, stop, t.commit(ctx)
}

// flushZeros makes the zeros of an fallocate durable before their blocks are read.
func (ss *session) flushZeros(ctx context.Context, n *node) error {
	gen := wal.Gen(n.zeroGen.Load())
	if gen == 0 || gen <= ss.be.Log.Durable() {
		return nil
	}
	return ss.flush(ctx, gen)
}
