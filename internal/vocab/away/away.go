// Package away has the types with which a mount survives a dropout of its link. docs/internals/absence.md has the rules.
//
// A session whose lease has expired is absent, and keeps its locks until another session needs one. If that lock is
// shared, the session lapses: it may still send its records, but is never renewed. If the lock is exclusive, the
// session is fenced. Either way the mount goes on with a successor, which reclaims the file locks that nobody wanted.
package away

import (
	"context"
	stderrors "errors"
	"time"

	"dfs/internal/base/errors"
)

// The limits of absence.
const (
	// SilenceMax is how long a mount accepts changes after the leader's last message.
	SilenceMax = 2 * time.Second
	// LapseAfter is the absence after which a session lapses although nobody wants its shared locks. The lapse frees
	// their memory, and spares the next leader the wait for this session.
	LapseAfter = 10 * time.Minute
	// FenceAfter is the longest absence.
	FenceAfter = 72 * time.Hour
	// SessionsMax bounds the absent sessions. Beyond it, the one that has been absent for longest is fenced.
	SessionsMax = 1024
)

// RescueFolder is the name, in the root directory, of the folder for files whose changes could not be applied.
const RescueFolder = "dfs-rescued"

// Predecessor is a session that its mount has given up.
type Predecessor struct {
	Writer    uint64
	Token     [16]byte
	FileLocks []FileLock // that it held at its end
}

// FileOwner is an owner of POSIX locks, or of a flock, on one file.
type FileOwner struct {
	Ino, Owner uint64
	Flock      bool
}

// FileLock is a lock on the bytes from Start to End, both inclusive.
type FileLock struct {
	FileOwner
	Start, End uint64
	Write      bool
	PID        uint32
}

// Clerk is the part of the lock service's client that only a session which may be absent has.
type Clerk interface {
	// InContact reports whether the lease is live, and the leader was heard within SilenceMax.
	InContact() bool
	// AwaitContact waits until InContact holds. It fails as lockserver.Clerk.WaitLease does.
	AwaitContact(ctx context.Context) error
	// OnLapse sets the function that runs when the clerk learns of a lapse. flush must stop all changes, and make the
	// earlier ones durable. The session ends when flush has returned.
	OnLapse(flush func(ctx context.Context) error)
	// Reclaim takes over the predecessor's file locks of these owners, and returns the owners that have got all of
	// theirs. The others hold nothing. The leader then forgets the predecessor, so a second call gets nothing.
	// If the session ends first, nothing is decided, and the next session asks again.
	Reclaim(ctx context.Context, owners []FileOwner) (reclaimed []FileOwner, hasEnded bool)
	// AsPredecessor describes the session, which has ended, for the next one. A session that has ended before it could
	// reclaim file locks describes its own predecessor instead.
	AsPredecessor() Predecessor
}

// ErrDeclined ends an optional wait for a lock that an absent session holds.
var ErrDeclined = errors.New(errors.KindBusy, "an absent mount holds the lock: see dfs session ls")

// IsDeclined reports whether err has ErrDeclined as its cause.
func IsDeclined(err error) bool { return stderrors.Is(err, ErrDeclined) }

type optionalKey struct{}

// Optional marks work that is not worth ending an absence, such as a prefetch. Its waits for locks may end with ErrDeclined.
func Optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

// IsOptional reports whether ctx comes from Optional.
func IsOptional(ctx context.Context) bool { return ctx.Value(optionalKey{}) != nil }
