// Package lockserver is the lease-based distributed lock service that guards
// inodes and the block cache of the file servers.
//
// A file server opens a session (which is a writer of the block store) and
// keeps it alive under a lease. Locks are named by number, shared or
// exclusive, and sticky: a session keeps a lock after use until another wants
// it. The service runs on the Raft leader, its table is in memory; what must
// survive a leader is told again by the clients (claims) or stands in the
// replicated state machine (writers, inode ranges, epochs).
//
// Rules, in short (docs/internals/coherence.md has them in full): a session that is given up for dead is
// fenced in the replicated log AND its lease is over before any of its locks
// goes to another; a client looks at its own lease when it answers, not when the request
// began; grants, revokes and releases carry an epoch and a number and only the current one counts.
//
// The end of a lease need not end the session. That of a full mount becomes absent, and keeps its locks until another
// session needs one (docs/internals/absence.md). For an exclusive lock or a file lock it is then fenced. For a shared
// lock it lapses: once the log has its mark, it loses all shared locks without a fence, and may only flush and end.
package lockserver

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/selfcheck"
)

// LockID names a lock: an inode number, or one of the fixed names below.
type LockID uint64

// Fixed lock names lie above every inode number.
const (
	// LockRename is held exclusive by cross-directory moves of directories.
	LockRename LockID = 1 << 63
	// LockOrphans + WriterID guards the adoption of a dead writer's orphan list.
	LockOrphans LockID = 1<<63 | 1<<62
)

// Before is the agreed order in which an operation takes its locks: the fixed
// names first (the rename lock, then orphan lists), then inodes, each by number.
func (id LockID) Before(other LockID) bool {
	if fixed, otherFixed := id.Fixed(), other.Fixed(); fixed != otherFixed {
		return fixed
	}
	return id < other
}

// Fixed reports whether id is a fixed name and not an inode number.
func (id LockID) Fixed() bool { return id >= LockRename }

// Mode is how a lock is held.
type Mode uint8

// The modes; a greater mode allows all that a smaller one does.
const (
	None Mode = iota
	Shared
	Exclusive
)

// Request asks for one lock.
type Request struct {
	ID   LockID
	Mode Mode
}

// Clerk is the client side of the lock service, one per file server session.
// All methods are safe for concurrent use.
type Clerk interface {
	// Acquire pins every lock asked for, in at least the mode asked for, and
	// returns when all are pinned. It takes them in the agreed order (LockID.Before) whatever the
	// order of reqs, and removes doubles (the greater mode wins). A lock that is
	// held already in a sufficient mode costs no message. It waits until ctx ends;
	// on error nothing is pinned. An operation that
	// holds pins may call Acquire again only for IDs that come after all it has pinned.
	// Asking for Exclusive while oneself pins Shared is a defect: the pin may keep
	// another's request waiting that stands before one's own. Such a wait ends with KindDeadlock
	// after ClerkOptions.DeadlockAfter: unpin, and acquire again. Pins do not exclude each
	// other within one session: a file server orders its own operations by locks of its own.
	// Errors: KindTimeout, KindInterrupted, KindSessionEnded, KindDeadlock; KindStale for an inode that was never allocated.
	Acquire(ctx context.Context, reqs ...Request) error
	// AcquireReading is Acquire of one lock. If that had to be waited for, it may return the blocks of these spans (at
	// most FirstReadMax in all), read after the grant. Operations of this session that were pinned by the same grant may
	// have changed them since.
	AcquireReading(ctx context.Context, r Request, spans ...blockstore.ReadSpan) (*Brought, error)
	// Prefetch takes those of the inode locks that cost no revoke and no wait. It pins nothing.
	Prefetch(ctx context.Context, mode Mode, ids []LockID)
	// TryAcquire pins the lock if it is held already in that mode and not being revoked,
	// without any message or waiting.
	TryAcquire(req Request) bool
	// Unpin undoes one Acquire of exactly these ids (one pin of each).
	Unpin(ids ...LockID)
	// Held tells the mode in which this session holds id now (pinned or not); the answer
	// may be old as soon as it is given unless the caller holds a pin.
	Held(id LockID) Mode
	// MinIndex is the least index at which a replica must be read by a holder of id:
	// the greatest index any release of it brought (the sink's LastIndex is the caller's to add).
	MinIndex(id LockID) uint64
	// LeaseLeft is how long, from now on, answers from caches are allowed,
	// by CLOCK_BOOTTIME and less the margin; <= 0 when the lease is over. A caller
	// looks at it when the answer is made.
	LeaseLeft() time.Duration
	// WaitLease waits until the lease is live again (re-attached) or the
	// session has ended for good (KindSessionEnded) or ctx is done.
	WaitLease(ctx context.Context) error
	// OwnInodes tells the clerk of a fresh range: its locks are held Exclusive without a message.
	OwnInodes(r blockstore.InodeRange)
	// OpenElsewhere reports whether, when id was last granted, another session had told
	// (in a Release) that it still has the inode open.
	OpenElsewhere(id LockID) bool
	// GiveBack lets a lock go that nobody has asked for: through Holder.Revoke, once no pin is left. The next
	// Acquire gets a new grant, and with it what is true by then (OpenElsewhere). It returns when the lock has been let go.
	GiveBack(ctx context.Context, id LockID) error
	// Discard releases the lock of a freed inode without a revoke or a wait. index is at least that of the inode's last
	// change. The caller caches nothing of the inode that could change, and does not have it open.
	Discard(ino, index uint64)
	// Session names the writer.
	Session() blockstore.Session
	// Epoch is the epoch to which the session was attached last.
	Epoch() blockstore.Epoch
	// FileLock sets or lets go (Type FileUnlock) a byte-range lock or flock of inode id, cluster-wide.
	// Without wait a lock in the way is KindAgain; with wait it waits until ctx ends (KindInterrupted,
	// KindTimeout) and tells KindDeadlock where waiting would close a circle of POSIX owners.
	// KindSessionEnded once the session is over: its file locks are lost, except for those that the
	// successor of an absent session reclaims.
	FileLock(ctx context.Context, id LockID, l FileLock, wait bool) error
	// TestFileLock returns the first lock of another owner in the way of l, or l with Type FileUnlock.
	TestFileLock(ctx context.Context, id LockID, l FileLock) (FileLock, error)
	// ReleaseFileLocks lets go every lock of owner on inode id: flocks if flock is set, else POSIX locks.
	ReleaseFileLocks(id LockID, owner uint64, flock bool)
	// HoldsFileLock reports whether owner holds a POSIX lock (or a flock) of inode id.
	HoldsFileLock(id LockID, owner uint64, flock bool) bool
	// ExpectFileLocks asks for a file's early delegation, because a program has opened the file to update it in place, as
	// a database does. It takes nothing from another session, and does not wait.
	ExpectFileLocks(ino uint64)
	// Outbox returns the queue for the file server's notices, or nil if the clerk announces nothing.
	Outbox() *feed.Outbox
	// Away returns nil unless the session may be absent.
	Away() away.Clerk
	// Abort ends the session as a crash would, and tells neither the holder nor the leader. So the locks stay until the
	// lease is over, and with it all that a kernel has cached.
	Abort(failure selfcheck.Failure)
	// Close flushes through Holder.Revoke whatever is held, releases it, and closes the writer.
	Close(ctx context.Context) error
}

// FileLockType is the kind of a file lock, numbered as in package fs.
type FileLockType uint8

// File lock types.
const (
	FileRead FileLockType = iota
	FileWrite
	FileUnlock
)

// FileLock is a POSIX byte-range lock or (Flock) a whole-file flock of one owner in one session.
// POSIX locks and flocks do not see each other, as on Linux.
type FileLock struct {
	Owner      uint64 // the kernel's lock owner; means something within its session only
	Start, End uint64 // bytes, both inclusive, Start <= End; ignored for flocks
	Type       FileLockType
	PID        uint32
	Flock      bool
}

// Holder is what a file server does for its clerk. The clerk calls with no
// lock of its own held, from goroutines of its own; none of these may call
// Acquire or wait for anything that could wait for another revoke.
type Holder interface {
	// PrepareRevoke is called before Revoke for the same id and mode, while pins are still given out as if there were no
	// revoke: in it the holder can drop what the kernel has cached even though that waits for requests under way, and
	// those need pins. It runs at most once per revoke, must return in bounded time, and Revoke follows when it has
	// returned and all pins are gone.
	PrepareRevoke(id LockID, to Mode)
	// Revoke gives id up down to mode `to` (None or Shared). It is called when no pin
	// is left and no new pin of a mode above `to` is given out until it returns. It commits the dirty state of that
	// inode, drops or downgrades cached copies (the kernel's too) and returns the
	// index of the last record that touched it (0: none) and whether the inode is
	// still open here. It retries inside; it returns an error only when the session is over.
	Revoke(id LockID, to Mode) (index uint64, open bool, err error)
	// LeaseExpired is called when the lease ran out (it may come back): nothing
	// may be answered from caches until WaitLease returns nil.
	LeaseExpired()
	// SessionEnded is called once when the session is over for good (fenced): all
	// caches are void, and a new session is to be opened. Dirty data can no longer be applied: the holder
	// reports that, and may rescue the data as new files under the next session.
	SessionEnded(cause error)
	// OrphansLeft reports whether the session's orphan list may hold anything. Close asks after everything has been given
	// up. If the list is empty, nobody has to look for it after the writer is closed.
	OrphansLeft() bool
	// SyncAll returns nil once every operation that had returned before the call is durable. The clerk calls it for
	// Server.Barrier, and retries after an error.
	SyncAll(ctx context.Context) error
	// ReturnReservation gives back the blocks that were reserved ahead of need.
	ReturnReservation(ctx context.Context) error
	// EndGrants ends all grants of pool slots. The SyncAll that follows makes that durable.
	EndGrants() error
	// DrainCloses returns when the descriptors of the file that were closed before the call have released their file
	// locks, or when ctx ends.
	DrainCloses(ctx context.Context, id LockID)
}

// IdleHolder is the Holder of a session that caches, buffers and reserves nothing.
type IdleHolder struct{}

// PrepareRevoke does nothing.
func (IdleHolder) PrepareRevoke(LockID, Mode) {}

// Revoke gives the lock up at once.
func (IdleHolder) Revoke(LockID, Mode) (index uint64, open bool, err error) { return 0, false, nil }

// LeaseExpired does nothing.
func (IdleHolder) LeaseExpired() {}

// SessionEnded does nothing.
func (IdleHolder) SessionEnded(error) {}

// OrphansLeft is false.
func (IdleHolder) OrphansLeft() bool { return false }

// SyncAll does nothing.
func (IdleHolder) SyncAll(context.Context) error { return nil }

// ReturnReservation does nothing.
func (IdleHolder) ReturnReservation(context.Context) error { return nil }

// EndGrants does nothing.
func (IdleHolder) EndGrants() error { return nil }

// DrainCloses does nothing.
func (IdleHolder) DrainCloses(context.Context, LockID) {}
