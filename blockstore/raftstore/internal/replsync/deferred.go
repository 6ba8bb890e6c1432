package replsync

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/errors"
)

// Deliver applies a committed entry, or leaves it to the running copy.
func (c *Copier) Deliver(l *raft.Log) *blockstore.Result {
	c.delivering.Lock()
	defer c.delivering.Unlock()
	if c.Defer(l.Index) {
		return &blockstore.Result{Index: l.Index, Err: applier.ErrCopying}
	}
	return c.applier.Apply(l)
}

// Defer reports whether raft's FSM must leave the entry at index to a running copy, which reads it from the log
// later. Raft's queue to the FSM thus never waits for a copy.
func (c *Copier) Defer(index uint64) bool {
	if !c.applier.Copying() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.applier.Copying() { // the copy has just ended, with the previous entry
		return false
	}
	c.deferred = index
	return true
}

// lastDeferred returns the last entry that raft has delivered during the copy, or 0 if goal has been superseded.
func (c *Copier) lastDeferred(goal *copyGoal) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.goal != goal {
		return 0
	}
	return c.deferred
}

// applyDeferred applies the deferred entries after goal and ends the copy. It returns false if goal is superseded.
func (c *Copier) applyDeferred(goal *copyGoal) bool {
	a, saved := c.applier, c.applier.Volume()
	for next := goal.index + 1; ; next++ {
		if ended, superseded := c.endUnlessDeferred(next, goal); ended || superseded {
			return ended
		}
		l, err := c.readDeferred(next, goal)
		if err != nil {
			a.Die(err)
		}
		if l == nil {
			return err != nil
		}
		if a.Apply(l); a.Stopped() {
			return true
		}
		if a.Volume()-saved >= c.limits.CheckpointBytes || a.CheckpointWanted() {
			saved = a.Volume()
			a.Save()
		}
	}
}

// endUnlessDeferred ends the copy unless the entry next was deferred or goal is superseded.
func (c *Copier) endUnlessDeferred(next uint64, goal *copyGoal) (ended, superseded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.goal != goal || next <= c.deferred {
		return false, c.goal != goal
	}
	c.applier.EndCopy()
	return true, false
}

// readDeferred reads a deferred entry. It returns nil without an error if the log was compacted for a newer goal.
func (c *Copier) readDeferred(index uint64, goal *copyGoal) (*raft.Log, error) {
	l := new(raft.Log)
	switch err := c.stores.Entries.GetLog(index, l); {
	case err == nil:
		return l, nil
	case c.currentGoal() != goal:
		return nil, nil
	default:
		return nil, errors.New(errors.KindOf(err), "log entry %d, the next to be applied behind a copy, cannot be "+
			"read: %w", index, err)
	}
}

// AcceptsEntries reports whether the replica stores more entries now, from a leader with that commit index.
//
// During a copy the log after the manifest cannot be compacted, because this replica may be part of the majority that
// has it. So it is bounded by refusing entries. The leader eventually compacts its own log and sends a newer manifest.
// But if the leader cannot commit without this replica, everything is accepted.
func (c *Copier) AcceptsEntries(commit uint64) bool {
	if !c.applier.Copying() || c.stores.BytesSinceSnapshot() <= c.stores.Bounds.Copy.Load() {
		return true
	}
	return c.admission.needed(commit, time.Now())
}

const (
	// neededAfter is how long a leader's commit index must stall to show that the leader needs this replica.
	neededAfter = time.Second
	// neededFor is how long entries are then accepted before the next check.
	neededFor = 10 * time.Second
)

// admission detects a leader that cannot commit without this replica. A leader with another majority either
// advances its commit index or has little to send.
type admission struct {
	mu           sync.Mutex
	commit       uint64    // the leader's, at the last refusal
	stalledSince time.Time // zero: no check is running
	acceptUntil  time.Time
}

func (a *admission) needed(commit uint64, now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Before(a.acceptUntil) {
		return true
	}
	if commit != a.commit || a.stalledSince.IsZero() {
		a.commit, a.stalledSince = commit, now
	}
	if now.Sub(a.stalledSince) < neededAfter {
		return false
	}
	a.acceptUntil, a.stalledSince = now.Add(neededFor), time.Time{}
	return true
}
