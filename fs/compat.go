package fs

import (
	"cmp"
	"context"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/pagecoherence"
	"dfs/internal/base/compat"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/vocab/selfcheck"
	"dfs/lockserver"
	"dfs/wal"
)

// completeBackend is all that a session calls. No interface is nil.
type completeBackend struct {
	Store blockstore.Store
	Clerk *completeClerk
	Own   lockstate.Clerk // the clerk's calls that are not released
	Log   wal.Log

	Outbox *feed.Outbox // nil if the clerk announces nothing
	Away   away.Clerk   // nil if the session may not be absent
}

type completeClerk struct {
	lockserver.Clerk
	lockserver.ReadingClerk
	lockserver.FileLockKnower
	lockPrefetcher
}

type (
	lockPrefetcher interface {
		Prefetch(context.Context, lockserver.Mode, []lockserver.LockID)
	}
	ownClerk interface{ ForFileServer() lockstate.Clerk }
)

// adaptBackend adds a fallback for each method that the store or the clerk lacks. Only the parts of other
// programs can lack one, because dfs passes its own through seam.Backend.
func adaptBackend(be Backend) completeBackend {
	c, b := be.Clerk, basicBackend{be.Clerk}
	clerk := &completeClerk{c, compat.Or[lockserver.ReadingClerk](c, b), compat.Or[lockserver.FileLockKnower](c, b),
		compat.Or[lockPrefetcher](c, b)}
	own := cmp.Or(compat.Or[ownClerk](c, b).ForFileServer(), lockstate.Clerk(b))
	return completeBackend{be.Store, clerk, own, be.Log, own.Outbox(), own.Away()}
}

// basicBackend has no snapshots. It prefetches, discards and announces nothing. An owner holds its file lock until it
// closes the file.
type basicBackend struct{ clerk lockserver.Clerk }

func (basicBackend) HoldsFileLock(lockserver.LockID, uint64, bool) bool             { return true }
func (basicBackend) Prefetch(context.Context, lockserver.Mode, []lockserver.LockID) {}
func (basicBackend) ForFileServer() lockstate.Clerk                                 { return nil }
func (basicBackend) Discard(_, _ uint64)                                            {}
func (basicBackend) ExpectFileLocks(uint64)                                         {}
func (basicBackend) Abort(selfcheck.Failure)                                        {}
func (basicBackend) Outbox() *feed.Outbox                                           { return nil }
func (basicBackend) AllowAbsence(away.Predecessor)                                  {}
func (basicBackend) Away() away.Clerk                                               { return nil }

func (b basicBackend) AcquireReading(ctx context.Context, r lockserver.Request,
	_ ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	return nil, b.clerk.Acquire(ctx, r)
}

// kernelCalls is what a Server asks of its kernel besides invalidations. No field is nil.
type kernelCalls struct {
	knows          func(Ino) bool
	discardReplies func(Ino) bool // see pagecoherence.Kernel
	raiseSize      func(ino, size uint64) bool
	mapsDirect     func() bool
	drainReleases  func(context.Context, Ino)
}

// adaptInvalidator adds a fallback for each method that inv lacks. inv may be nil.
func adaptInvalidator(inv Invalidator) kernelCalls {
	k := kernelCalls{
		knows:          func(Ino) bool { return true }, // until Forgotten
		discardReplies: func(Ino) bool { return false },
		raiseSize:      func(_, _ uint64) bool { return false },
		mapsDirect:     func() bool { return true },
		drainReleases:  func(context.Context, Ino) {},
	}
	if knower, ok := inv.(Knower); ok {
		k.knows, k.discardReplies = knower.Knows, knower.Knows
	}
	switch raiser := inv.(type) {
	case promptRaiser:
		k.raiseSize = func(ino, size uint64) bool { raiser.RaiseSizeNoWait(Ino(ino), size); return true }
	case SizeRaiser:
		k.raiseSize = func(ino, size uint64) bool { raiseInBackground(raiser, Ino(ino), size); return true }
	}
	if mapper, ok := inv.(DirectMapper); ok {
		k.mapsDirect = mapper.MapsDirect
	}
	if drainer, ok := inv.(releaseDrainer); ok {
		k.drainReleases = drainer.DrainReleases
	}
	return k
}

// releaseDrainer is an Invalidator that can wait for the Releases of a file that its kernel has queued.
type releaseDrainer interface {
	DrainReleases(ctx context.Context, ino Ino)
}

// promptRaiser is a SizeRaiser that returns as soon as the size is raised, even while the file's last page is locked.
type promptRaiser interface{ RaiseSizeNoWait(ino Ino, size uint64) }

// raiseInBackground stops waiting for a SizeRaiser that may be waiting for the caller's own page.
func raiseInBackground(raiser SizeRaiser, ino Ino, size uint64) {
	raised := make(chan struct{})
	go func() {
		defer close(raised)
		raiser.RaiseSize(ino, size)
	}()
	select {
	case <-raised:
	case <-time.After(pagecoherence.LockedWait):
	}
}
