package fs

import (
	"context"
	"time"

	"dfs/fs/internal/mover"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/pool/filemap"
	"dfs/lockserver"
)

// errAwaitRoom makes an operation release its locks, call admission.await and start again.
var errAwaitRoom = errors.New(errors.KindAgain, "a large file waits for room in the store")

// admission keeps one step of an operation within the large files' share of the store.
type admission struct {
	demand  mover.Demand
	granted bool // by await
}

// take admits storing the bytes [off, end) of n, which is locked and loaded. It returns what the mover must hear after
// a write of them, or the zero Write. stays says that the blocks will not move at once.
func (a *admission) take(ctx context.Context, ss *session, n *node, off, end uint64, stays bool) (mover.Write, error) {
	in := n.in.Load()
	if max(in.Size, end) < filemap.FileBytesMin || !ss.mover.Active() {
		return mover.Write{}, nil
	}
	unstored, unwritten, err := n.data.Survey(ctx, off, end)
	if err != nil {
		return mover.Write{}, err
	}
	a.demand = mover.Demand{Blocks: unstored, Movable: !stays && in.Flags&layout.FlagKeep == 0}
	if !a.granted && !ss.mover.TryTake(a.demand) {
		return mover.Write{}, errAwaitRoom
	}
	if a.granted = false; !a.demand.Movable {
		return mover.Write{}, nil
	}
	return mover.Write{Ino: n.ino, Off: off, End: end, Appends: end >= in.Size, Fresh: unwritten > 0 || end > in.Size}, nil
}

// await waits for the room that take has missed. A revoke of the file may wait for a page that the kernel keeps locked
// for the caller, so a lasting revoke ends the wait.
func (a *admission) await(ctx context.Context, ss *session, ino uint64) error {
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	err := ss.mover.Await(bctx, a.demand, func() time.Duration {
		if ss.wanted.long() { // a thin client's request pins its session
			return revokePatience
		}
		return ss.wanted.age(lockserver.LockID(ino))
	})
	a.granted = err == nil
	return ss.waited(ctx, err, "waiting for room in the store")
}

// choosePool decides whether an allocation counts against the pool or the store.
func (a *allocation) choosePool(ctx context.Context, ss *session, ino uint64) error {
	if a.pooled || a.mode&fallocPunchHole != 0 || a.to < filemap.FileBytesMin || !ss.mover.Active() {
		return nil
	}
	var blocks uint64
	var keep bool
	err := ss.withInode(ctx, exclusive(ino), func(n *node, in *layout.Inode) (err error) {
		keep = in.Flags&layout.FlagKeep != 0
		blocks, err = n.data.Holes(ctx, min(a.at, a.to), a.to)
		return err
	})
	if err != nil || keep {
		return err
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	a.pooled, err = ss.mover.TakeZeros(bctx, blocks)
	return ss.waited(ctx, err, "asking for the pool's space")
}

// discoverPool reports whether a full store is worth another try, because the cluster has just got a pool.
func (s *Server) discoverPool(ctx context.Context, ss *session) bool {
	bctx, cancel := s.bound(ctx)
	defer cancel()
	return ss.mover.Discover(bctx)
}
