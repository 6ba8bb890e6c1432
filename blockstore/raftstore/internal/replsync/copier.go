package replsync

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// Progress describes a copy. The counts restart with each source.
type Progress struct {
	Active       bool
	Source       string // the address of the replica copied from
	Manifest     uint64 // the index of the manifest
	ChunksListed uint64 // at the source, so far
	ChunksDone   uint64 // of those, already equal or fetched
	ChunksPulled uint64
	Bytes        uint64 // of the blocks fetched, and of the digests sent
	Since        time.Time
	LastError    string // why the previous source was abandoned
}

// Copier makes the replica match a manifest, and applies the entries that raft delivers meanwhile.
type Copier struct {
	life    context.Context
	dev     blockstore.Device
	applier *applier.Applier
	stores  *raftlog.Stores
	sources sources
	limits  Limits
	log     *slog.Logger

	mark      markFile
	admission admission
	goalBytes atomic.Int64 // of the blocks at the goal

	delivering sync.Mutex // held while an entry is applied or deferred, so that a repair begins between two

	mu       sync.Mutex
	progress Progress
	done     chan struct{} // closed when the latest copy has ended; nil if there was none
	goal     *copyGoal     // of the latest copy
	deferred uint64        // the last entry that raft has delivered during it
}

// copyGoal is the state that a copy leads to. It starts as a manifest's, and only the copying goroutine advances it.
type copyGoal struct {
	index    uint64
	term     uint64            // of the entry at index; 0 at the manifest
	state    *blockstore.State // at index
	sources  []string
	replaced bool // this goal has superseded another

	// The rest is set only by Auditor.Repair.
	majority []string             // the only addresses to copy from, while one of them is a member's
	outvoted []blockstore.ChunkID // the only chunks to fetch, in order
	floor    uint64               // the device holds entries up to it, which the newest manifest may lack
}

// StoredBytes returns the size of the blocks that a state accounts for.
func StoredBytes(s *blockstore.State) int64 { return int64(s.Space().UsedBlocks) * wal.BlockSize }

// Progress describes the running copy, or the last one.
func (c *Copier) Progress() Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.progress
}

func (c *Copier) update(change func(p *Progress)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.progress)
}

// GoalBytes returns the size of the blocks that the device will hold after the running copy.
func (c *Copier) GoalBytes() int64 { return c.goalBytes.Load() }

// Marked reports whether catchup.json says that a copy is running or was interrupted.
func (c *Copier) Marked() bool {
	m, _ := c.mark.get()
	return m.Copying
}

// replacing reports whether the device's content is being replaced, or must be.
func (c *Copier) replacing() bool { return c.applier.Copying() || c.dev.Incomplete() || c.Marked() }

// ClearMark removes catchup.json if the floor of a finished copy has been applied.
func (c *Copier) ClearMark() {
	if err := c.mark.clear(c.applier.Applied()); err != nil {
		c.log.Warn("cannot remove the note of a finished copy", "err", err)
	}
}

// Wait returns when no copy is running: it is complete, or the node has closed.
func (c *Copier) Wait() {
	c.mu.Lock()
	done := c.done
	c.mu.Unlock()
	if done != nil {
		<-done
	}
}

// Begin starts a copy unless the replica already matches m, and returns at once. A running copy continues with m as
// its new goal. Only raft's FSM calls it: at a start, and after receiving a snapshot.
func (c *Copier) Begin(m *Manifest) error {
	state, err := blockstore.DecodeState(m.State)
	if err != nil {
		return c.die(errors.New(errors.KindOf(err), "the state machine in a snapshot's manifest cannot be read: %w", err))
	}
	goal := &copyGoal{index: m.Applied, state: state, sources: m.Sources}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.applier.Copying() {
		c.setGoal(goal)
		c.goal.replaced = true
		return nil
	}
	if m.Applied <= c.applier.Applied() && !c.replacing() {
		return nil
	}
	c.start(goal)
	return nil
}

// start begins a copy. The caller holds mu.
func (c *Copier) start(goal *copyGoal) {
	c.applier.BeginCopy()
	c.progress, c.deferred, c.done = Progress{Active: true, Since: time.Now()}, 0, make(chan struct{})
	c.setGoal(goal)
	go c.run(c.done)
}

// setGoal replaces the goal. The caller holds mu.
func (c *Copier) setGoal(goal *copyGoal) {
	c.goal, c.progress.Manifest = goal, goal.index
	c.goalBytes.Store(StoredBytes(goal.state))
}

func (c *Copier) currentGoal() *copyGoal {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.goal
}

// run copies until the replica matches the newest manifest and has applied the deferred entries.
func (c *Copier) run(done chan struct{}) {
	defer close(done)
	defer c.update(func(p *Progress) { p.Active = false })
	for finished := false; !finished; {
		goal := c.currentGoal()
		err := c.mark.begin(goal.floor)
		if err == nil {
			err = applier.SetSnapshots(c.dev, goal.index, goal.state)
		}
		if err != nil {
			c.applier.Die(err)
			return
		}
		floor, err := c.pullFromAny(goal)
		if err != nil {
			return // the node is closing, or the replica has failed
		}
		if c.currentGoal() != goal {
			continue // the next pull finds most chunks equal
		}
		if err := c.finish(goal, floor); err != nil {
			c.applier.Die(err)
			return
		}
		finished = c.applyDeferred(goal)
	}
}

// finish makes the copied content the device's own.
func (c *Copier) finish(goal *copyGoal, floor uint64) error {
	floor, err := c.mark.raiseFloor(floor)
	if err != nil {
		return err
	}
	if err := c.dev.ResetTo(goal.index, goal.state.Encode()); err != nil {
		return errors.New(errors.KindOf(err), "the device failed at the end of a copy: %w", err)
	}
	if err := c.mark.set(Mark{Floor: floor}); err != nil {
		return err
	}
	c.applier.Install(goal.state, goal.index, goal.term, floor)
	c.log.Info("the copy from another replica is complete", "index", goal.index, "floor", floor)
	return nil
}

// die stops the replica and returns err once the node closes.
func (c *Copier) die(err error) error {
	c.applier.Die(err)
	return err
}
