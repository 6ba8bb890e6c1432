package lockstate

import (
	"fmt"
	"slices"
	"time"
)

const (
	// ReportInterval is the least time between two reports of a session.
	ReportInterval = 900 * time.Millisecond
	// WantsMax bounds Report.Wants.
	WantsMax = 32

	nameBytesMax = 255
)

// Report goes from a file server to the leader along with a lease renewal.
type Report struct {
	Usage *Usage // nil without a Source
	Wants []Want
	// Transferring says that file data is crossing the link, so that a revoke may have to wait for it.
	Transferring bool
}

// Valid reports whether r keeps to the limits of a report.
func (r *Report) Valid() bool {
	return len(r.Wants) <= WantsMax && !slices.ContainsFunc(r.Wants, func(w Want) bool { return len(w.Entry.Name) > nameBytesMax })
}

// Source supplies a session's reports. Its methods run just before a lease renewal is sent, so they must not block.
type Source interface {
	// Usage may leave Uptime out.
	Usage() Usage
	// Locate returns where the inode was last seen, or the zero Entry.
	Locate(ino uint64) Entry
}

// Entry is a name in a directory.
type Entry struct {
	Dir  uint64
	Name string
}

// Want is a lock that the file server waits for, or has requested since its last report.
type Want struct {
	Lock  uint64
	Entry Entry
}

// Blocker is the leader's reply to a Want that is still queued: the session that is in the way.
type Blocker struct {
	Lock uint64
	Client
}

// WaitError is the cause of a wait for a lock that ran out of time while the lease was live. The cluster works then.
type WaitError struct {
	Lock    string  // such as "the lock on inode 7"
	Blocker *Client // nil if the leader has not named one
	Cause   error
}

func (e *WaitError) Error() string {
	switch {
	case e.Blocker == nil:
		return fmt.Sprintf("%s was not granted: see dfs lock ls", e.Lock)
	case e.Blocker.State == Awaited:
		return fmt.Sprintf("%s is delayed after a leader change by %v: see dfs session ls", e.Lock, e.Blocker)
	}
	return fmt.Sprintf("%s is held by %v: see dfs lock ls", e.Lock, e.Blocker)
}

func (e *WaitError) Unwrap() error { return e.Cause }
