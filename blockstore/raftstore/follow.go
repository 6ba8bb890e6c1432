package raftstore

import (
	"context"
	stderrors "errors"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/errors"
)

// A copy follows the log as it goes, so that nothing is left to catch up with at its end, and it need not be faster than the writers (decision 23).
//
// Invariant: the chunks that a pull is done with hold every entry up to the goal's index, and its source had applied that one before it listed or gave the next.
// None of this is durable: a restart, like another source, begins at the first chunk and compares.

// follow moves the goal on, as far as raft has handed entries over and the source has applied them, and redoes them in the chunks that are done.
func (c *pull) follow(ctx context.Context) error {
	n, goal := c.node, c.goal
	passed := n.copying.passedFor(goal)
	if passed > c.applied {
		if err := c.askApplied(ctx); err != nil {
			return err
		}
	}
	for goal.index < min(passed, c.applied) && ctx.Err() == nil {
		l, err := n.passedEntry(goal.index+1, goal)
		if err == nil && l != nil {
			err = c.followEntry(l)
		}
		if err != nil || l == nil {
			c.local = err != nil
			return err
		}
		goal.index, goal.term = l.Index, l.Term
	}
	n.copying.stored.Store(storedBytes(goal.state))
	return ctx.Err()
}

// followEntry gives an entry to the goal's state, and what that yields to the device. An error is final.
func (c *pull) followEntry(l *raft.Log) error {
	if !isCommand(l) {
		return nil
	}
	cmd, err := decodeEntry(l)
	if err != nil {
		return err
	}
	res, rec := c.goal.state.Apply(l.Index, cmd)
	if stderrors.Is(res.Err, blockstore.ErrUndecodable) {
		return res.Err
	}
	if rec == nil {
		return nil
	}
	if err := c.noteFloor(c.applied); err != nil { // not its own index: a chunk that the source has dropped since comes back in part
		return err
	}
	if err := c.node.applier.dev.Follow(l.Index, rec, c.work.done); err != nil {
		return errors.New(errors.KindOf(err), "the device failed at log index %d, during a copy: %w", l.Index, err)
	}
	return nil
}

// passedFor is the last entry that raft has handed over during the copy; 0 if that has another goal by now.
func (c *copyState) passedFor(goal *copyGoal) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.goal != goal {
		return 0
	}
	return c.passed
}

// stepStart is how things stood when a step of a copy began.
type stepStart struct {
	at     time.Time
	logged uint64 // the last entry of the log
	copied uint64 // bytes
}

func (c *pull) beginStep() stepStart {
	logged, _ := c.node.stores.Entries.LastIndex()
	return stepStart{time.Now(), logged, c.node.CatchUp().Bytes}
}

// pause is how long disks and network are left to the writers after a step. Not at all when the log has taken three quarters of its room, or has outgrown it before: then the copy
// has to come to an end.
func (c *pull) pause(s stepStart) time.Duration {
	n := c.node
	if n.copyGoal().again || n.stores.BytesSinceSnapshot() > n.stores.Budget.Copy.Load()/4*3 {
		return 0
	}
	return pauseAfter(time.Since(s.at), int64(n.CatchUp().Bytes-s.copied), n.stores.Entries.BytesSince(s.logged+1))
}

const (
	yieldSteps = 2    // a pause is as long as so many steps at most,
	yieldShare = 0.25 // which it is where so much was written for each byte copied,
	yieldMax   = time.Second
)

// pauseAfter is the pause behind a step that took so long to copy so many bytes, while so many were written.
func pauseAfter(took time.Duration, copied, written int64) time.Duration {
	if copied == 0 {
		return 0
	}
	busy := min(1, float64(written)/float64(copied)/yieldShare)
	return min(yieldMax, time.Duration(yieldSteps*busy*float64(took)))
}
