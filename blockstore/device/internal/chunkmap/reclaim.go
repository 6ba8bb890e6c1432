package chunkmap

import (
	"sync"
	"sync/atomic"

	"dfs/blockstore"
)

const (
	ReclaimPage        = 1024    // stacks that one step looks at
	reclaimStepStacks  = 64      // stacks that one step changes
	reclaimStepBytes   = 4 << 20 // bytes that one step copies
	reclaimDirtyStacks = 8192    // changed stacks that make a pass wait for a checkpoint
)

// reclaimer frees the blocks of deleted snapshots. It walks the map in passes, and gives each stack to a folder.
//
// A pass changes the map through the delta, like a record. So the checkpoint that commits a change also covers the
// deletion and the records that made the blocks needless. Space is freed only after that checkpoint: windows through
// the quarantine, and single slots by the next pass. A pass therefore starts only when the previous one is committed.
type reclaimer struct {
	m *Map

	scheduled atomic.Bool   // another pass is needed
	busy      atomic.Bool   // a pass is running, or its changes are not committed
	awaited   atomic.Uint64 // the checkpoint round that must finish before the work continues
	pending   atomic.Uint64 // blocks that have left the map and may still take space

	mu          sync.Mutex // held by a step; guards the rest
	walking     bool
	after       *blockstore.ChunkID
	passChanged bool   // the current pass has changed a stack
	passBlocks  uint64 // the part of pending that the current pass has added
	dirtyStacks int    // changed since the last wait for a checkpoint
	dirtyBytes  int64  // copied since then
}

// ScheduleReclaim asks for another pass.
func (m *Map) ScheduleReclaim() { m.reclaimer.scheduled.Store(true) }

// ReclaimWaits reports whether Reclaim cannot continue before the next commit.
func (m *Map) ReclaimWaits() bool { return m.committed.Load() < m.reclaimer.awaited.Load() }

// settled returns the snapshots, or nil while the next checkpoint might not include their latest change.
func (r *reclaimer) settled() *SnapshotSet {
	set := r.m.snapshots.Load()
	if !set.Declared || set.Index > r.m.status.Applied.Load() || r.m.status.Incomplete.Load() {
		return nil
	}
	return set
}

// Reclaim does one bounded step of a pass, and reports whether another can follow at once.
func (m *Map) Reclaim() (more bool, err error) {
	r := &m.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	set := r.settled()
	if set == nil || m.ReclaimWaits() || !r.walking && !r.beginPass() {
		return false, nil
	}
	var foldable []blockstore.ChunkID
	next, err := m.walkAfter(r.after, ReclaimPage, func(l *Listed) {
		if Foldable(&l.Entry, set) {
			foldable = append(foldable, l.ID)
		}
	})
	if err != nil {
		return false, err
	}
	done, err := r.foldSome(foldable)
	if err != nil {
		return false, err
	}
	if done < len(foldable) {
		next = &foldable[done-1]
	}
	r.after, r.walking = next, next != nil
	if r.dirtyStacks > 0 && !r.walking || r.dirtyStacks >= reclaimDirtyStacks ||
		r.dirtyBytes >= m.windows.ScratchLimit() {
		r.awaitCheckpoint()
		return false, nil
	}
	// A pass that has changed nothing and is scheduled again lacks room for its copies, and must not spin.
	return r.walking || r.passChanged || !r.scheduled.Load(), nil
}

// beginPass starts a pass if one is scheduled. All earlier changes are committed.
func (r *reclaimer) beginPass() bool {
	r.walking, r.after = r.scheduled.Swap(false), nil
	if !r.walking {
		r.passBlocks = 0
	}
	r.pending.Store(r.passBlocks)
	r.passBlocks, r.passChanged = 0, false
	r.busy.Store(r.walking)
	return r.walking
}

func (r *reclaimer) awaitCheckpoint() {
	r.m.mapMu.Lock()
	defer r.m.mapMu.Unlock()
	r.awaited.Store(r.m.round + 1)
	r.dirtyStacks, r.dirtyBytes = 0, 0
}

// foldSome folds stacks until the step's limits are reached, and returns their number.
func (r *reclaimer) foldSome(stacks []blockstore.ChunkID) (done int, err error) {
	var copied int64
	for ; done < min(len(stacks), reclaimStepStacks) && copied < reclaimStepBytes; done++ {
		f, err := r.fold(stacks[done])
		if err != nil {
			return done, err
		}
		if f.unfinished {
			r.m.ScheduleReclaim()
		}
		if f.changed {
			r.dirtyStacks++
			r.passChanged = true
		}
		copied += f.copiedBytes
		r.passBlocks += f.prunedBlocks
		r.pending.Add(f.prunedBlocks)
	}
	r.dirtyBytes += copied
	return done, nil
}

func (r *reclaimer) fold(id blockstore.ChunkID) (*folder, error) {
	free, err := r.m.windows.Free()
	if err != nil {
		return nil, err
	}
	c, err := r.m.lock(id)
	if err != nil {
		return nil, err
	}
	defer r.m.unlock(c)
	f := &folder{m: r.m, c: c, roomBytes: int64(free / 2)}
	if set := r.settled(); set != nil {
		return f, f.run(set)
	}
	f.unfinished = true
	return f, nil
}
