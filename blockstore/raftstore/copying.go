package raftstore

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/errors"
)

// Progress tells how far a copy is. The counts begin anew with each source.
type Progress struct {
	Active       bool
	Source       string // address of the replica copied from
	Manifest     uint64 // the index copied for
	ChunksListed uint64 // of the source, so far
	ChunksDone   uint64 // of those: the same already, or fetched
	ChunksPulled uint64
	Bytes        uint64 // fetched
	Since        time.Time
	LastError    string // why the last source was given up
}

type copyState struct {
	noting sync.Mutex   // held while the note is changed, in its file and in mark
	stored atomic.Int64 // bytes of blocks, by the goal

	mu     sync.Mutex // guards the rest
	p      Progress
	mark   *copyMark     // what the note says, nil if there is none
	over   chan struct{} // closed when the copy begun last is over, nil if there was none
	goal   *copyGoal     // of the copy begun last
	passed uint64        // the last entry that raft has handed over during it
	stands uint64        // the commit index that a leader told when the log was full: see takes
	since  time.Time     // since when it told no other
	needed time.Time     // until when whatever comes is taken
}

func (c *copyState) update(f func(p *Progress)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.p)
}

// CatchUp tells of the copy that is under way, or of the last one.
func (n *Node) CatchUp() Progress {
	n.copying.mu.Lock()
	defer n.copying.mu.Unlock()
	return n.copying.p
}

// clearCopyMark removes the note once the floor of a finished copy is applied.
func (n *Node) clearCopyMark() {
	n.copying.noting.Lock()
	defer n.copying.noting.Unlock()
	n.copying.mu.Lock()
	mark := n.copying.mark
	n.copying.mu.Unlock()
	if mark == nil || mark.Copying || n.Applied() < mark.Floor {
		return
	}
	if err := n.commitFile(func() error { return os.Remove(filepath.Join(n.opts.Dir, copyMarkFile)) }); err != nil {
		n.log.Warn("cannot remove the note of a finished copy", "err", err)
		return
	}
	n.copying.mu.Lock()
	n.copying.mark = nil
	n.copying.mu.Unlock()
}

// incomplete tells whether the device itself says that a copy was cut short.
func incomplete(dev blockstore.Device) bool {
	d, ok := dev.(interface{ Incomplete() bool })
	return ok && d.Incomplete()
}

// awaitCopy returns when no copy is under way: it is complete, or was cut short by the node's end.
func (n *Node) awaitCopy() {
	n.copying.mu.Lock()
	over := n.copying.over
	n.copying.mu.Unlock()
	if over != nil {
		<-over
	}
}

// beginCopy has this replica made what m says, if it is not. It returns at once. Raft calls it by its FSM alone: at its start, and when it was sent a snapshot.
// That may be during a copy, which then goes on with the newer manifest.
func (n *Node) beginCopy(m *manifest) error {
	state, err := blockstore.DecodeState(m.State)
	if err != nil {
		return n.deadCopy(errors.New(errors.KindOf(err), "the state machine in a snapshot's manifest cannot be read: %w", err))
	}
	a, c := n.applier, &n.copying
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.progress.copying.Load() {
		c.aim(m, state)
		c.goal.again = true
		return nil
	}
	if m.Applied <= a.progress.applied.Load() && (c.mark == nil || !c.mark.Copying) && !incomplete(a.dev) {
		return nil
	}
	a.progress.copying.Store(true)
	a.recent.disturb()
	a.gate.liftAny() // what was to be seen still is replaced
	c.p, c.passed, c.over = Progress{Active: true, Since: time.Now()}, 0, make(chan struct{})
	c.aim(m, state)
	go n.runCopy(c.over)
	return nil
}

// copyGoal is what a copy makes of this replica: at first what a manifest says. Who copies moves it on (follow.go), and nobody else looks into it.
type copyGoal struct {
	index   uint64
	term    uint64            // of the entry at index; 0: that is the manifest's
	state   *blockstore.State // at index
	sources []string
	again   bool // it has taken another one's place
}

// aim sets what the copy is for. Called with mu held.
func (c *copyState) aim(m *manifest, state *blockstore.State) {
	c.goal, c.p.Manifest = &copyGoal{index: m.Applied, state: state, sources: m.Sources}, m.Applied
	c.stored.Store(storedBytes(state))
}

func (n *Node) copyGoal() *copyGoal {
	n.copying.mu.Lock()
	defer n.copying.mu.Unlock()
	return n.copying.goal
}

const (
	// neededAfter is for how long a leader's commit index must stand still to show that it needs a copying replica.
	neededAfter = time.Second
	// neededFor is how long such a replica then takes whatever comes, before it asks for the proof again.
	neededFor = 10 * time.Second
)

// takes tells whether this replica stores the entries of a request now, whose leader has committed up to commit. During a copy its log is bounded
// (Limits.CopyLogBytes): who is refused cuts its own one day and then sends a newer manifest, behind which this one begins anew. But where nothing is
// committed without this replica, it takes all. A leader with a majority beside it goes on, or has nothing to write and so little to send.
func (n *Node) takes(commit uint64) bool {
	if !n.applier.progress.copying.Load() || n.stores.BytesSinceSnapshot() <= n.stores.Budget.Copy.Load() {
		return true
	}
	c, now := &n.copying, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Before(c.needed) {
		return true
	}
	if commit != c.stands || c.since.IsZero() {
		c.stands, c.since = commit, now
	}
	if now.Sub(c.since) < neededAfter {
		return false
	}
	c.needed, c.since = now.Add(neededFor), time.Time{}
	return true
}

// runCopy copies until this replica is what the newest manifest says, and has applied what raft has handed over meanwhile.
func (n *Node) runCopy(over chan struct{}) {
	defer close(over)
	defer n.copying.update(func(p *Progress) { p.Active = false })
	for done := false; !done; {
		goal := n.copyGoal()
		if n.markCopying() != nil {
			return
		}
		floor, err := n.pullFromAny(goal)
		if err != nil {
			return // the node closes, or a failure has ended this replica
		}
		if n.copyGoal() != goal {
			continue // most of it is here already
		}
		if n.finishCopy(goal, floor) != nil {
			return
		}
		done = n.applyPassed(goal)
	}
}

// passOver tells raft's FSM to leave an entry to the copy that is under way, which reads it from the log in its time. So raft, which hands
// over through a queue, never waits for a copy.
func (n *Node) passOver(index uint64) bool {
	if !n.applier.progress.copying.Load() {
		return false
	}
	n.copying.mu.Lock()
	defer n.copying.mu.Unlock()
	if !n.applier.progress.copying.Load() { // it has just ended, with the entry before this one
		return false
	}
	n.copying.passed = index
	return true
}

// applyPassed applies the entries behind goal that were passed over, and ends the copy. It is false if a newer manifest has come meanwhile.
func (n *Node) applyPassed(goal *copyGoal) bool {
	a, saved := n.applier, n.applier.volume.Load()
	for next := goal.index + 1; ; next++ {
		if more, newer := n.copying.passedFrom(next, goal, &a.progress); newer || !more {
			return !newer
		}
		l, err := n.passedEntry(next, goal)
		if err != nil {
			a.die(err)
		}
		if l == nil {
			return err != nil
		}
		if a.apply(l); a.dead.Load() != nil || n.isClosing() {
			return true
		}
		if a.volume.Load()-saved >= n.limits.CheckpointBytes || a.dev.CheckpointWanted() {
			saved = a.volume.Load()
			a.save()
		}
	}
}

// passedEntry reads an entry that was passed over for goal. It is nil, without an error, if the log was cut for a newer one.
func (n *Node) passedEntry(index uint64, goal *copyGoal) (*raft.Log, error) {
	l := new(raft.Log)
	switch err := n.stores.Entries.GetLog(index, l); {
	case err == nil:
		return l, nil
	case n.copyGoal() != goal:
		return nil, nil
	default:
		return nil, errors.New(errors.KindOf(err), "log entry %d, the next to be applied behind a copy, cannot be read: %w", index, err)
	}
}

// passedFrom tells whether the entry next was passed over, and is to be applied behind goal. If not, the copy is over.
func (c *copyState) passedFrom(next uint64, goal *copyGoal, p *progress) (more, newer bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.goal != goal || next <= c.passed {
		return true, c.goal != goal
	}
	p.copying.Store(false)
	p.wake()
	return false, false
}

// markCopying notes, before anything is put, that this replica is neither what it was nor what it is to be.
func (n *Node) markCopying() error {
	n.copying.mu.Lock()
	mark := copyMark{Copying: true}
	if n.copying.mark != nil {
		mark.Floor = n.copying.mark.Floor
	}
	n.copying.mu.Unlock()
	if err := n.setCopyMark(&mark); err != nil {
		return n.deadCopy(err)
	}
	return nil
}

// finishCopy makes the copied content the device's own.
func (n *Node) finishCopy(goal *copyGoal, floor uint64) error {
	a := n.applier
	floor, err := n.raiseFloor(floor)
	if err != nil {
		return n.deadCopy(err)
	}
	if err := a.dev.ResetTo(goal.index, goal.state.Encode()); err != nil {
		return n.deadCopy(errors.New(errors.KindOf(err), "the device failed at the end of a copy: %w", err))
	}
	if err := n.setCopyMark(&copyMark{Floor: floor}); err != nil {
		return n.deadCopy(err)
	}
	a.mu.Lock()
	a.state = goal.state
	a.mu.Unlock()
	a.progress.setCopyFloor(floor)
	a.progress.setStart(0, 0) // what the device held before is gone
	if a.progress.redoEnds(goal.index, 0) {
		a.dev.EndRedo()
	}
	a.progress.note(goal.index, goal.term)
	n.log.Info("the copy from another replica is complete", "index", goal.index, "floor", floor)
	return nil
}

// raiseFloor notes, during a copy, that the device may hold bytes of entries up to floor, and returns the greatest one noted.
func (n *Node) raiseFloor(floor uint64) (uint64, error) {
	n.copying.mu.Lock()
	known := n.copying.mark.Floor
	n.copying.mu.Unlock()
	if floor <= known {
		return known, nil
	}
	return floor, n.setCopyMark(&copyMark{Copying: true, Floor: floor})
}

func (n *Node) deadCopy(err error) error {
	n.applier.die(err)
	return err
}
