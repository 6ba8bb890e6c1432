package replsync

import (
	"context"
	stderrors "errors"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/errors"
)

// follow advances the goal as far as raft has delivered entries and the source has applied them, and redoes those
// entries in the finished chunks. So no backlog is left at the end, and a copy may be slower than the writers.
//
// Invariant: the finished chunks hold every entry up to the goal's index, and the source had applied that index before
// it listed or sent the next chunk. None of this is durable. After a restart, or with another source, the comparison
// starts again at the first chunk.
func (c *pull) follow(ctx context.Context) error {
	goal := c.goal
	deferred := c.copier.lastDeferred(goal)
	if deferred > c.applied {
		if err := c.askApplied(ctx); err != nil {
			return err
		}
	}
	for goal.index < min(deferred, c.applied) && ctx.Err() == nil {
		l, err := c.copier.readDeferred(goal.index+1, goal)
		if err == nil && l != nil {
			err = c.followEntry(l)
		}
		if err != nil || l == nil {
			c.local = err != nil
			return err
		}
		goal.index, goal.term = l.Index, l.Term
	}
	c.copier.goalBytes.Store(StoredBytes(goal.state))
	return ctx.Err()
}

// followEntry applies an entry to the goal's state, and its record to the finished chunks. An error is fatal.
func (c *pull) followEntry(l *raft.Log) error {
	if !applier.IsCommand(l) {
		return nil
	}
	cmd, err := applier.DecodeEntry(l)
	if err != nil {
		return err
	}
	res, rec := c.goal.state.Apply(l.Index, cmd)
	if stderrors.Is(res.Err, blockstore.ErrUndecodable) {
		return res.Err
	}
	if applier.ChangesSnapshots(&cmd) {
		return applier.SetSnapshots(c.copier.dev, l.Index, c.goal.state)
	}
	if rec == nil {
		return nil
	}
	if err := c.noteFloor(c.applied); err != nil { // not l.Index: the record may revive part of a chunk that the source has dropped
		return err
	}
	if err := c.copier.dev.Follow(l.Index, rec, c.work.done); err != nil {
		return errors.New(errors.KindOf(err), "the device failed at log index %d, during a copy: %w", l.Index, err)
	}
	return nil
}

// stepStart is the state at the start of a step.
type stepStart struct {
	at     time.Time
	logged uint64 // the last entry of the log
	stored int64  // bytes
}

func (c *pull) beginStep() stepStart {
	logged, _ := c.copier.stores.Entries.LastIndex()
	return stepStart{time.Now(), logged, c.stored}
}

// pause returns how long to leave disks and network to the writers after a step. There is no pause once the log has
// used three quarters of its bound or has overflowed it before, because the copy must then finish.
func (c *pull) pause(s stepStart) time.Duration {
	if c.copier.currentGoal().replaced || c.copier.stores.BytesSinceSnapshot() > c.copier.stores.Bounds.Copy.Load()/4*3 {
		return 0
	}
	return pauseAfter(time.Since(s.at), c.stored-s.stored, c.copier.stores.Entries.BytesSince(s.logged+1))
}

const (
	yieldSteps = 2    // the longest pause, in durations of the step
	yieldRatio = 0.25 // the bytes written per byte copied at which the pause is longest
	yieldMax   = time.Second
)

// pauseAfter returns the pause after a step, from its duration and the bytes copied and written during it.
func pauseAfter(took time.Duration, copied, written int64) time.Duration {
	if copied == 0 {
		return 0
	}
	busy := min(1, float64(written)/float64(copied)/yieldRatio)
	return min(yieldMax, time.Duration(yieldSteps*busy*float64(took)))
}
