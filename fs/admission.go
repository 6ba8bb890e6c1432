package fs

import (
	"context"
	stderrors "errors"
	"time"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/internal/stock"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/lockserver"
	"dfs/pool/filemap"
)

// errAwaitRoom makes an operation release its locks, call admission.await and start again.
var errAwaitRoom = errors.New(errors.KindAgain, "a large file waits for room in the store")

// A write that finds the store full although it was admitted asks again after overtakenPause, for up to overtakenWait.
// Other writers may have come first, whose data will move on. A silent mount's reservation does not.
const overtakenPause, overtakenWait = 50 * time.Millisecond, 20 * time.Second

// admission keeps one step of an operation on a large file within the rules of package space.
type admission struct {
	demand    space.Demand
	granted   bool      // by await
	overtaken time.Time // since when the write has made no progress
}

// take admits storing the bytes [off, end) of n, which is locked and loaded. It returns what the mover must hear after
// a write of them, or the zero Write. stays says that the blocks will not move at once.
func (a *admission) take(ctx context.Context, ss *session, n *node, off, end uint64, stays bool) (mover.Write, error) {
	in := n.in.Load()
	a.demand = space.Demand{}
	small := max(in.Size, end) < filemap.FileBytesMin
	if small && in.MapPages == 0 || !ss.mover.Active() {
		return mover.Write{}, nil
	}
	u, err := n.data.Survey(ctx, off, end)
	if err != nil {
		return mover.Write{}, err
	}
	d := space.Demand{Kind: space.Write, Blocks: u.Holes + u.Zeros + u.Pooled}
	switch {
	case small && u.Zeros == 0:
		return mover.Write{}, nil
	case stays || in.Flags&layout.FlagKeep != 0:
		d.Kind = space.Keep
	case isFirstWrite(u, off, end):
		d.Kind = space.FirstWrite
	}
	if err := a.ask(ss, d); err != nil || small || !d.Moves() {
		return mover.Write{}, err
	}
	fresh := u.Holes+u.Zeros > 0 || end > in.Size
	return mover.Write{Ino: n.ino, Off: off, End: end, Appends: end >= in.Size, Fresh: fresh}, nil
}

// isFirstWrite reports whether a write fills allocated zeros. It may share its outer blocks with earlier writes.
func isFirstWrite(u contents.Unstored, off, end uint64) bool {
	partialBlocks := min(off%blockSize, 1) + min(end%blockSize, 1)
	return u.Zeros > 0 && u.Holes == 0 && u.Pooled <= partialBlocks
}

// takeZeros admits one step of an allocation that counts against the pool.
func (a *admission) takeZeros(ctx context.Context, ss *session, n *node, off, end uint64) error {
	u, err := n.data.Survey(ctx, off, end)
	if err != nil {
		return err
	}
	return a.ask(ss, space.Demand{Kind: space.AllocationStep, Blocks: u.Holes})
}

func (a *admission) ask(ss *session, d space.Demand) error {
	a.demand = d
	if !a.granted && !ss.mover.TryTake(d) {
		return errAwaitRoom
	}
	a.granted = false
	return nil
}

// promised reports whether fallocate has kept the room for the admitted write, so that a full store may not refuse it.
func (a *admission) promised() bool { return a.demand.Kind == space.FirstWrite }

func (a *admission) noteProgress() { a.overtaken = time.Time{} }

// asksAgain reports whether a write that has ended with err should call await, and go on with its remaining bytes.
func (a *admission) asksAgain(ctx context.Context, ss *session, err error) bool {
	passing := a.demand.Blocks > 0 && a.demand.Moves() && ss.mover.Writable()
	if !passing || !stderrors.Is(err, stock.ErrFull) || ss.wanted.long() {
		return false
	}
	if a.overtaken.IsZero() {
		a.overtaken = time.Now()
	}
	return time.Since(a.overtaken) < overtakenWait && retry.Sleep(ctx, overtakenPause) == nil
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

// choosePool decides whether an allocation counts against the pool or the store. It admits the first kind as a whole.
func (a *allocation) choosePool(ctx context.Context, ss *session, ino uint64) error {
	if a.pooled || a.mode&fallocPunchHole != 0 || a.to < filemap.FileBytesMin || !ss.mover.Active() {
		return nil
	}
	var blocks uint64
	var keep bool
	err := ss.nodes.withInode(ctx, exclusive(ino), func(n *node, in *layout.Inode) (err error) {
		keep = in.Flags&layout.FlagKeep != 0
		if err := ss.quotas.fits(ctx, in, (a.to-a.from)/blockSize); err != nil { // EDQUOT comes before ENOSPC
			return err
		}
		blocks, err = n.data.Holes(ctx, min(a.at, a.to), a.to)
		return err
	})
	if err != nil || keep {
		return err
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	pooled, err := ss.mover.TakesZeros(bctx)
	if d := (space.Demand{Kind: space.Allocation, Blocks: blocks}); pooled && !ss.mover.TryTake(d) {
		a.large = true
		err = ss.mover.Await(bctx, d, func() time.Duration { return 0 })
	}
	a.pooled = pooled && err == nil
	return ss.waited(ctx, err, "asking for the pool's space")
}

// discoverPool reports whether a full store is worth another try, because the cluster has just got a pool.
func (s *Server) discoverPool(ctx context.Context, ss *session) bool {
	bctx, cancel := s.bound(ctx)
	defer cancel()
	return ss.mover.Discover(bctx)
}
