package lockstate

import "time"

// Limits of a Locks.
const (
	LocksMax     = 256 // entries of Locks.Locks
	PartiesMax   = 8   // holders, and waiters, of one lock
	ContendedMax = 20  // entries of Locks.Contended
)

// ContentionPeriod is the period whose revokes Locks.Contended counts.
const ContentionPeriod = time.Minute

// Kind says what a lock protects.
type Kind string

// The kinds of lock.
const (
	KindInode   Kind = "inode"   // the cached data and attributes of a file or directory
	KindRename  Kind = "rename"  // moves of directories between parents
	KindOrphans Kind = "orphans" // an ended session's list of unlinked files
	KindFile    Kind = "file"    // the flock and fcntl locks that programs have on a file
)

// Locks is the part of the lock table that matters to an operator. It leaves out the inode locks that nobody waits for.
type Locks struct {
	// Locks has the locks with waiters, longest wait first, and then the file locks without waiters.
	Locks []Lock `json:"locks"`
	// Truncated is set if there are more than LocksMax.
	Truncated bool `json:"truncated"`
	// Awaited has up to PartiesMax sessions that delay all grants after a leader change.
	Awaited []Client `json:"awaited"`
	// Contended has the inodes that were revoked most often within ContentionPeriod, in descending order.
	Contended []Contended `json:"contended"`
}

// Lock is one lock with its holders and waiters.
type Lock struct {
	Kind        Kind    `json:"kind"`
	Inode       uint64  `json:"inode,omitempty"`
	Path        string  `json:"path,omitempty"` // from the file system's root; empty if unknown or not requested
	Holders     []Party `json:"holders"`        // the holder that has delayed a revoke longest comes first
	Waiters     []Party `json:"waiters"`        // in order of arrival
	HolderCount int     `json:"holder_count"`   // including those beyond PartiesMax
	WaiterCount int     `json:"waiter_count"`
}

// Party is a holder of a lock or a waiter for it.
type Party struct {
	Client
	Exclusive bool `json:"exclusive"`
	// Waiting is how long a waiter has waited, or how long a holder has left a revoke unanswered.
	Waiting time.Duration `json:"waiting_ns"`
	PID     uint32        `json:"pid,omitempty"` // of the program, for KindFile
}

// Contended is an inode whose lock moves between sessions.
type Contended struct {
	Inode   uint64 `json:"inode"`
	Path    string `json:"path,omitempty"`
	Revokes uint64 `json:"revokes"` // a lower bound if hundreds of inodes are contended at once
}
