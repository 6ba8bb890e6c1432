// Package quota is the accounting of directory quotas. It is pure: no clock, no I/O, and no result depends on map order.
//
// A tree is named by the inode number of its top directory. Each inode has a Label, which names the one tree that is
// charged for the inode. A tree's use includes that of the trees inside. The Ledger sums up all labels, and a record
// that changes an inode carries the Events that keep the Ledger exact. So a check or a restore can rebuild the Ledger
// from the inodes alone.
//
// A writer spends an allowance before it grows a tree. A grant never takes use plus allowances above a limit.
package quota

import (
	"context"

	"dfs/internal/base/errors"
)

// The limits.
const (
	DepthMax = 8       // quotas inside each other
	TreesMax = 1024    // quotas of a cluster
	LimitMax = 1 << 48 // blocks or files of one limit
)

// The reasons for which an allowance is refused.
var (
	ErrExceeded = errors.New(errors.KindQuota, "disk quota exceeded: remove files, or see dfs quota ls")
	ErrHeld     = errors.New(errors.KindAgain, "allowances hold the rest of the quota")
)

// Amount is a number of blocks and of inodes. As a limit, a field that is 0 limits nothing.
type Amount struct{ Blocks, Files int64 }

// IsZero reports whether both fields are 0.
func (a Amount) IsZero() bool { return a == Amount{} }

// Plus returns the sum.
func (a Amount) Plus(b Amount) Amount { return Amount{a.Blocks + b.Blocks, a.Files + b.Files} }

// Minus returns the difference.
func (a Amount) Minus(b Amount) Amount { return Amount{a.Blocks - b.Blocks, a.Files - b.Files} }

// Positive replaces negative fields by 0.
func (a Amount) Positive() Amount { return Amount{max(0, a.Blocks), max(0, a.Files)} }

// Covers reports whether no field of b is greater.
func (a Amount) Covers(b Amount) bool { return a.Blocks >= b.Blocks && a.Files >= b.Files }

// Valid reports whether both fields are from 0 to LimitMax.
func (a Amount) Valid() bool { return a.Covers(Amount{}) && Amount{LimitMax, LimitMax}.Covers(a) }

// Label is what an inode says about quotas.
//
// Invariant: Within is the tree of the inode's directory, unless that directory has a Walk, or the inode had names in
// several trees when it was counted.
type Label struct {
	Within uint64 // the tree around the inode; 0: none
	Limit  Amount // not zero at the top of a tree
	Walk   uint64 // not 0 while a directory's entries await its tree; changes whenever that tree does
}

// Tree returns the tree that is charged for the inode ino with this label, or 0.
func (l Label) Tree(ino uint64) uint64 {
	if l.Limit.IsZero() {
		return l.Within
	}
	return ino
}

// Account is what an allowance is for: growth of Tree, or a move into Tree out of the tree From. A move needs no room
// in the trees around both.
type Account struct{ Tree, From uint64 }

// Claim is an amount of one account.
type Claim struct {
	Account
	Amount
}

// Room describes a tree by the limits around it that have the least left.
type Room struct {
	Limit, Free Amount
	Counting    bool // the tree's labels are incomplete, or its quota was removed
}

// Leader is what one session asks of the cluster. Calls wait for a leader until ctx ends.
type Leader interface {
	// Grant adds at least the claim to the session's allowance, and returns what it added. The refusals have the kinds
	// of ErrExceeded and ErrHeld. After other errors the cluster may hold an allowance until the next release.
	Grant(ctx context.Context, c Claim) (Amount, error)
	// Recall makes all sessions flush. Unless tree is 0, those whose allowances compete with tree release them first.
	Recall(ctx context.Context, tree uint64) error
	// Room also returns the leader's log index, or 0 if the cluster has no trees.
	Room(ctx context.Context, tree uint64) (_ Room, index uint64, _ error)
}
