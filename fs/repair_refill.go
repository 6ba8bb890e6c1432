package fs

import (
	"context"
	"time"

	"dfs/fs/fsimage/zeroed"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// Refill overwrites blocks of a file without reading them, and returns the file's ctime. If that is no longer r.Ctime,
// it writes nothing and gives KindAgain. It compares and writes under one lock, so no program's write is lost.
//
// Unlike Write, it keeps the size, the mtime and the capabilities. The ctime rises only if holes are filled or the
// mtime is set, because only then can a program have seen other contents.
func (s *Server) Refill(ctx context.Context, r zeroed.Refill) (ctime time.Time, err error) {
	err = s.do(ctx, func(ss *session) error {
		job := refill{Refill: r, ss: ss}
		for {
			if err := ss.admit(ctx, slot.PieceBytes+admitSmall); err != nil {
				return err
			}
			err := ss.nodes.withInode(ctx, exclusive(r.Ino), func(n *node, _ *layout.Inode) error { return job.run(ctx, n) })
			if err != errAwaitRoom && !job.room.asksAgain(ctx, ss, err) {
				ctime = job.Ctime
				return err
			}
			if err := job.room.await(ctx, ss, r.Ino); err != nil {
				return err
			}
		}
	})
	return ctime, err
}

// refill is one call of Refill under a session.
type refill struct {
	zeroed.Refill
	ss   *session
	room admission
}

func (r *refill) check(in *layout.Inode) error {
	if !in.Ctime.Time().Equal(r.Ctime) {
		return errors.New(errors.KindAgain, "inode %d has changed", r.Ino)
	}
	count := uint64(len(r.Data) / blockSize)
	isOnePiece := len(r.Data)%blockSize == 0 && count > 0 && r.Block%slot.PieceBlocks+count <= slot.PieceBlocks
	hasBlocks := in.IsRegular() && in.Flags&layout.FlagInline == 0 && r.Block+count <= contents.BlocksFor(in.Size)
	if !isOnePiece || !hasBlocks {
		return errors.New(errors.KindInvalid, "inode %d has no place for %d bytes at block %d", r.Ino, len(r.Data), r.Block)
	}
	return nil
}

// run needs n loaded, and locked exclusive.
func (r *refill) run(ctx context.Context, n *node) error {
	if err := r.check(n.in.Load()); err != nil {
		return err
	}
	off := r.Block * blockSize
	end := min(off+uint64(len(r.Data)), n.in.Load().Size)
	movable, err := r.room.take(ctx, r.ss, n, off, end, false)
	if err != nil {
		return err
	}
	if err := r.commit(ctx, n); err != nil {
		return err
	}
	if movable != (mover.Write{}) {
		r.ss.mover.Wrote(movable)
	}
	n.limitMemory(r.ss.queue.Durable())
	r.Ctime = n.in.Load().Ctime.Time()
	return r.ss.answer(ctx, true)
}

func (r *refill) commit(ctx context.Context, n *node) error {
	t := r.ss.newTx()
	defer t.done()
	t.modified = n
	before, in := n.in.Load(), t.edit(n)
	if err := t.blocks.Edit(ctx, &n.data, in).Write(r.Data, r.Block*blockSize, false); err != nil {
		return err
	}
	in.Size = before.Size // the last block was written whole, because a partial write would read the lost one
	if filledHoles := contents.DataBlocks(in) > contents.DataBlocks(before); filledHoles || r.Mtime != nil {
		r.ss.stampChange(in, false)
	}
	if r.Mtime != nil {
		in.Mtime = layout.TimeOf(*r.Mtime)
	}
	return t.commit(ctx)
}
