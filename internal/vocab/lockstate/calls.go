package lockstate

import (
	"context"

	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/selfcheck"
)

// Clerk is what a file server needs of its clerk beyond the released interfaces. No method waits.
type Clerk interface {
	// Outbox returns the queue for the file server's notices, or nil if the clerk announces nothing.
	Outbox() *feed.Outbox
	// AllowAbsence lets the session outlast its lease. It must precede the clerk's Start.
	// p is the same mount's previous session, or zero. The leader ends that session's absence.
	AllowAbsence(p away.Predecessor)
	// Away returns nil unless the session may be absent.
	Away() away.Clerk
	// ExpectFileLocks asks for a file's early delegation, because a program has opened the file to update it in place, as
	// a database does. It takes nothing from another session.
	ExpectFileLocks(ino uint64)
	// Discard releases the lock of a freed inode without a revoke. index is at least that of the inode's last change. The
	// caller caches nothing of the inode that could change, and does not have it open.
	Discard(ino, index uint64)
	// Abort ends the session as a crash would, and tells neither the holder nor the leader. So the locks stay until the
	// lease is over, and with it all that a kernel has cached.
	Abort(failure selfcheck.Failure)
}

// Leader is what a node needs of its lock service beyond the released methods.
type Leader interface {
	away.Fencer
	// KeptOrphans returns the lists that this node keeps while it leads.
	KeptOrphans() away.KeptOrphans
	// Subscribe fills q until ctx or the leadership ends, which ends the returned context. It returns once each later
	// change will have a notice or a gap.
	Subscribe(ctx context.Context, q *feed.Queue) (context.Context, error)
}
