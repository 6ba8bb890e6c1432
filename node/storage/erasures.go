package storage

import (
	"cmp"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/pool/report"
	"dfs/pool/slot"
)

const (
	// DefaultEraseAfter is far longer than a drive keeps writes in its cache.
	DefaultEraseAfter = 10 * time.Minute
	// stepsPerWait bounds the steps of an erasure. Slots that are freed within one minute of the ten share a step.
	stepsPerWait = 10

	// A disk needs the space when less than an eighth of it is free, within these bounds. So erasing begins well before
	// a write finds the disk full.
	shortFraction, shortBytesMin, shortBytesMax = 8, 4 << 20, 4 << 30
)

// erasure is what the leader has given up of one copy, and the disk still has. It is only in memory, so the wait begins
// anew each time that the disk is opened.
type erasure struct {
	steps []step // oldest first, and never empty; each includes the earlier ones
	bytes uint64 // that the last step frees, roughly

	retryAt time.Time
	problem string // names the members that contradict
}

// silence is a time in which too few members give an opinion, although the leader replies. It holds up all erasures.
type silence struct {
	since   time.Time
	problem string // set after silenceMax
}

// step is what the leader had given up of a copy at one time.
type step struct {
	free  slot.Set   // all free slots of the segment
	order slot.Stamp // not zero: the whole copy goes, unless its id is newer
	index uint64     // a table at this index knows of the step
	due   time.Time
}

func (s step) isWhole() bool { return s.order != slot.Stamp{} }

// last returns the zero step for a nil erasure.
func (e *erasure) last() step {
	if e == nil {
		return step{}
	}
	return e.steps[len(e.steps)-1]
}

// next returns the position of the newest step that is due, or else of the oldest.
func (e *erasure) next() (i int) {
	for i+1 < len(e.steps) && time.Until(e.steps[i+1].due) <= 0 {
		i++
	}
	return i
}

// standbyMayNeed reports whether a standby of the store may still point to what a step erases. It needs mu.
func (k *keeper) standbyMayNeed(s step, needsSpace bool) bool {
	switch {
	case k.limit == nil:
		return false
	case needsSpace:
		return s.index > k.limit.ShortIndex
	}
	return s.index > k.limit.Index
}

// nextStep is the step at erasure.next, or the newest earlier one that no standby needs. It needs mu.
func (k *keeper) nextStep(e *erasure, needsSpace bool) (_ step, isAllowed bool) {
	for _, s := range slices.Backward(e.steps[:e.next()+1]) {
		if !k.standbyMayNeed(s, needsSpace) {
			return s, true
		}
	}
	return step{}, false
}

// planErasure adds a step to a copy's erasure, unless that has the step already. It needs mu.
func (k *keeper) planErasure(part slot.Part, free slot.Set, order slot.Stamp, bytes uint64) {
	e := k.erasures[part]
	if isTakenBack := e.last().free.Minus(free) != ""; isTakenBack {
		e = nil
	}
	last, wait := e.last(), k.drive.service.opt.EraseAfter
	added := step{free: free, order: order, index: k.stamp.Index, due: time.Now().Add(wait + wait/stepsPerWait)}
	// Steady frees would keep a shared step's index ahead of the standby.
	isAwaitedSoon := k.limit != nil && k.needsSpace()
	switch {
	case e == nil:
		e = &erasure{steps: []step{added}}
	case last.free == free && last.order == order:
	case time.Until(last.due) >= wait && !isAwaitedSoon:
		added.due = last.due
		e.steps[len(e.steps)-1] = added
	default:
		e.steps = append(slices.Delete(e.steps, 0, e.next()), added)
	}
	e.bytes = bytes
	k.erasures[part] = e
	chans.Wake(k.wakeErasures)
}

// cancelErasure makes the keeper look at a copy anew. It needs mu.
func (k *keeper) cancelErasure(part slot.Part) {
	delete(k.erasures, part)
	k.schedule(part, true)
}

// offerDiscarded reports the discarded copies as unlisted, after a disk has left the pool. They may have data that is
// lost now.
func (k *keeper) offerDiscarded() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for part, e := range k.erasures {
		if e.last().isWhole() {
			k.cancelErasure(part)
		}
	}
}

// needsSpace reports whether erasures skip their wait. A draining disk is about to leave the pool, after which nothing
// would free its space. It needs mu.
func (k *keeper) needsSpace() bool {
	room := k.disk.Room()
	short := min(max((room.UsedBytes+room.FreeBytes)/shortFraction, shortBytesMin), shortBytesMax)
	return k.draining || room.FreeBytes < short
}

// problemOf says why an erasure is not expected to happen soon, or returns "". It needs mu.
func (k *keeper) problemOf(e *erasure) string {
	if k.storeIsOld {
		return report.OldStore
	}
	return cmp.Or(e.problem, k.silence.problem)
}

// isUnderWay reports whether an erasure, which may be nil, is about to free space. It needs mu.
func (k *keeper) isUnderWay(e *erasure, needsSpace bool) bool {
	if e == nil || k.problemOf(e) != "" {
		return false
	}
	return needsSpace || time.Until(e.steps[0].due) <= 0 && !k.standbyMayNeed(e.steps[0], needsSpace)
}

// isErasing needs mu.
func (k *keeper) isErasing() bool {
	needsSpace := k.needsSpace()
	for _, e := range k.erasures {
		if k.isUnderWay(e, needsSpace) {
			return true
		}
	}
	return false
}

// erasable returns the space that the disk can free when it needs to, and the reason if there is more that it cannot.
func (k *keeper) erasable() (bytes uint64, problem string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.storeIsOld {
		return 0, report.OldStore
	}
	for _, e := range k.erasures {
		if k.problemOf(e) == "" {
			bytes += e.bytes
		}
		problem = max(problem, k.problemOf(e)) // the same one in each report
	}
	return bytes, problem
}
