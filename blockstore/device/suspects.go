package device

import (
	"sync"

	"dfs/blockstore"
	"dfs/wal"
)

// suspectsMax bounds the suspects that are remembered in memory; the mark in the checksum
// file is there for all of them.
const suspectsMax = 1 << 16

// suspects remembers blocks that were changed in part while they did not fit their checksum: what
// the entry said when that was first seen. A crash tears in three ways: data older than its
// sum, sum older than its data, and the block itself torn. In the first, redo brings the data to exactly what
// the sum was made of: the block is whole then. That judgement is as sound as any
// check of a read: the sum was made of the block's full content at some index from the
// checkpoint on, and redo from there on is idempotent.
//
// A block that does not fit once the redo is over has rotted. While the device is open, a fingerprint recognizes
// its true content in another replica's copy (Fits).
type suspects struct {
	mu sync.Mutex
	m  map[layerID]map[int]suspect
	n  int
}

type suspect struct {
	expected uint32       // the entry that stood when the slot was first seen unfit; sumAbsent: unknown
	truth    *fingerprint // nil: unknown
}

// judge returns the entry to store for a slot whose new content has sum s and whose old content compared
// with the entry old as was. Once the redo is over, no crash has torn that: it has rotted, and nobody may take it for what a redo made of it.
func (q *suspects) judge(id layerID, slot int, old, s uint32, was fit, redone bool) uint32 {
	switch was {
	case fits:
		q.forget(id, slot)
		return s
	case fitsInPart:
		if q.expected(id, slot) == s {
			q.forget(id, slot)
			return s
		}
		q.add(id, slot, sumAbsent)
		return s ^ suspectMask
	case unread: // another replica that cannot read it either would make the same of it
		return sumLost
	}
	if old == sumLost { // nothing is known of what was not changed
		if q.expected(id, slot) == s {
			q.forget(id, slot)
			return s
		}
		return sumLost
	}
	if s == old {
		q.forget(id, slot)
		return s
	}
	if s^suspectMask == old {
		q.add(id, slot, sumAbsent)
		return old
	}
	q.add(id, slot, old)
	if redone {
		return sumLost
	}
	return s ^ suspectMask
}

// add remembers a suspect, keeping what was expected before unless there is something new.
func (q *suspects) add(id layerID, slot int, expected uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	slots := q.m[id]
	have, ok := slots[slot]
	switch {
	case ok && expected == sumAbsent:
		expected = have.expected
	case !ok && q.n >= suspectsMax:
		return
	case !ok:
		q.n++
	}
	if q.m == nil {
		q.m = map[layerID]map[int]suspect{}
	}
	if slots == nil {
		slots = map[int]suspect{}
		q.m[id] = slots
	}
	slots[slot] = suspect{expected, have.truth}
}

// fingerprint returns what recognizes the true content of a suspect or lost slot, or nil.
func (q *suspects) fingerprint(id layerID, slot int) *fingerprint {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.m[id][slot].truth
}

// setFingerprint does nothing for a slot that is not remembered.
func (q *suspects) setFingerprint(id layerID, slot int, f *fingerprint) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s, ok := q.m[id][slot]; ok {
		q.m[id][slot] = suspect{s.expected, f}
	}
}

// observe takes the sum of a damaged slot's content before a write. Unless its entry or its fingerprint proves that the
// content is as last written, a write may be lost, so nothing is known about the slot any more.
func (q *suspects) observe(id layerID, slot int, sum uint32, was fit) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s, ok := q.m[id][slot]; ok && was != fitsInPart && (s.truth == nil || s.truth.local != sum) {
		q.m[id][slot] = suspect{}
	}
}

// expected returns the entry that stood when the slot was first seen unfit; sumAbsent: unknown.
func (q *suspects) expected(id layerID, slot int) uint32 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.m[id][slot].expected
}

func (q *suspects) forget(id layerID, slot int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.n == 0 {
		return
	}
	if slots := q.m[id]; slots != nil {
		if _, ok := slots[slot]; ok {
			delete(slots, slot)
			q.n--
		}
		if len(slots) == 0 {
			delete(q.m, id)
		}
	}
}

func (q *suspects) forgetLayer(id layerID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.n -= len(q.m[id])
	delete(q.m, id)
}

// copySlots gives one layer what is known of some slots of another.
func (q *suspects) copySlots(from, to layerID, slots slotSet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for slot, s := range q.m[from] {
		if !slots.has(slot) || q.n >= suspectsMax {
			continue
		}
		if q.m[to] == nil {
			q.m[to] = map[int]suspect{}
		}
		if _, known := q.m[to][slot]; !known {
			q.n++
		}
		q.m[to][slot] = s
	}
}

// Suspects returns up to max blocks that redo found damaged since the device was opened and that
// were not repaired, rewritten or trimmed since. Those of earlier processes are found by reads and by the scrubber.
func (d *Device) Suspects(max int) ([]BadBlock, error) {
	if err := d.enterComplete(); err != nil {
		return nil, err
	}
	defer d.leave()
	type place struct {
		wal.Addr
		view blockstore.View
	}
	at, set := map[place]bool{}, d.snapshots.Load()
	d.suspects.mu.Lock()
	for id, slots := range d.suspects.m {
		for slot := range slots {
			if len(at) < max {
				at[place{wal.Addr{VDisk: id.VDisk, Block: chunkFirst(id.Chunk) + uint64(slot)}, set.oldestSeeing(id.birth)}] = true
			}
		}
	}
	d.suspects.mu.Unlock()
	var bad []BadBlock
	var dst [blockSize]byte
	for a := range at {
		v := view{p: pieceAt(a.Addr), data: dst[:]}
		if err := v.read(d, a.view); err != nil {
			return nil, err
		}
		if v.snapshots.has(a.view) {
			bad = append(bad, v.check()...)
		}
	}
	return bad, nil
}
