package fs

import (
	"cmp"
	"context"

	"dfs/blockstore"
	"dfs/wal"
)

// spaceSource connects the stocks of package stock to a session. Their generations are those of the log behind the queue.
type spaceSource struct{ ss *session }

func (s spaceSource) Durable() wal.Gen { return s.ss.be.Log.Durable() }

func (s spaceSource) FlushTo(ctx context.Context, gen wal.Gen) error {
	return s.ss.be.Log.Flush(ctx, gen)
}

func (s spaceSource) Headroom() blockstore.Headroom { return s.ss.be.Store.Headroom() }

// Settle first gives the session's unused reservation back, because an overwrite cannot draw on it.
func (s spaceSource) Settle(ctx context.Context) error {
	if s.ss.queue.Bytes() > 0 {
		if err := s.Flush(ctx); err != nil {
			return err
		}
	}
	if err := s.ss.space.unreserve(ctx); err != nil {
		return err
	}
	return s.ss.be.Store.SettleHeadroom(ctx)
}

func (s spaceSource) Reserve(ctx context.Context, n uint64) error {
	return s.ss.be.Store.Reserve(ctx, n)
}
func (s spaceSource) Flush(ctx context.Context) error { return s.ss.queue.Flush(ctx, 0) }
func (s spaceSource) Go(f func(context.Context))      { s.ss.spawn(f) }

func (s spaceSource) TakeInodes(ctx context.Context, n uint64) (blockstore.InodeRange, error) {
	r, err := s.ss.be.Store.TakeInodes(ctx, n)
	if err == nil {
		s.ss.be.Clerk.OwnInodes(r)
		s.ss.s.given.saw(r.First + r.Count - 1)
	}
	return r, err
}

// ReturnReservation gives back the unused reserved blocks and allowances. The clerk calls it for a recall.
func (s *Server) ReturnReservation(ctx context.Context) error {
	return s.do(ctx, func(ss *session) error {
		ss.space.Blocks.NoteScarce()
		return cmp.Or(ss.space.unreserve(ctx), ss.quotas.release(ss.ctx, ss.newTx))
	})
}

// newInode takes a fresh inode number. The caller returns one that it does not use to ss.inodes.
func (ss *session) newInode(ctx context.Context) (uint64, error) {
	if ino := ss.inodes.TryTake(); ino != 0 {
		return ino, nil
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	ino, err := ss.inodes.Take(bctx)
	return ino, ss.waited(ctx, err, "taking inode numbers")
}
