package window

import (
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/wal"
)

// suspectsMax bounds the suspects that are remembered in memory; the mark in the checksum
// file is there for all of them.
const suspectsMax = 1 << 16

// Suspects remembers blocks that were changed in part while they did not fit their checksum: what
// the entry said when that was first seen. A crash tears in three ways: data older than its
// sum, sum older than its data, and the block itself torn. In the first, redo brings the data to exactly what
// the sum was made of: the block is whole then. That judgement is as sound as any
// check of a read: the sum was made of the block's full content at some index from the
// checkpoint on, and redo from there on is idempotent.
//
// A block that does not fit once the redo is over has rotted. While the device is open, a fingerprint recognizes
// its true content in another replica's copy (Fits).
type Suspects struct {
	mu sync.Mutex
	m  map[LayerID]map[int]suspect
	n  int
}

type suspect struct {
	expected uint32       // the entry that stood when the slot was first seen unfit; SumAbsent: unknown
	truth    *fingerprint // nil: unknown
}

// judge returns the entry to store for a slot whose new content has sum s and whose old content compared
// with the entry old as was. Once the redo is over, no crash has torn that: it has rotted, and nobody may take it for what a redo made of it.
func (q *Suspects) judge(id LayerID, slot int, old, s uint32, was Fit, redone bool) uint32 {
	switch was {
	case fits:
		q.Forget(id, slot)
		return s
	case fitsInPart:
		if q.expected(id, slot) == s {
			q.Forget(id, slot)
			return s
		}
		q.Add(id, slot, SumAbsent)
		return s ^ suspectMask
	case unread: // another replica that cannot read it either would make the same of it
		return SumLost
	}
	if old == SumLost { // nothing is known of what was not changed
		if q.expected(id, slot) == s {
			q.Forget(id, slot)
			return s
		}
		return SumLost
	}
	if s == old {
		q.Forget(id, slot)
		return s
	}
	if s^suspectMask == old {
		q.Add(id, slot, SumAbsent)
		return old
	}
	q.Add(id, slot, old)
	if redone {
		return SumLost
	}
	return s ^ suspectMask
}

// Add remembers a suspect, keeping what was expected before unless there is something new.
func (q *Suspects) Add(id LayerID, slot int, expected uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	slots := q.m[id]
	have, ok := slots[slot]
	switch {
	case ok && expected == SumAbsent:
		expected = have.expected
	case !ok && q.n >= suspectsMax:
		return
	case !ok:
		q.n++
	}
	if q.m == nil {
		q.m = map[LayerID]map[int]suspect{}
	}
	if slots == nil {
		slots = map[int]suspect{}
		q.m[id] = slots
	}
	slots[slot] = suspect{expected, have.truth}
}

// fingerprint returns what recognizes the true content of a suspect or lost slot, or nil.
func (q *Suspects) fingerprint(id LayerID, slot int) *fingerprint {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.m[id][slot].truth
}

// setFingerprint does nothing for a slot that is not remembered.
func (q *Suspects) setFingerprint(id LayerID, slot int, f *fingerprint) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s, ok := q.m[id][slot]; ok {
		q.m[id][slot] = suspect{s.expected, f}
	}
}

// observe takes the sum of a damaged slot's content before a write. Unless its entry or its fingerprint proves that the
// content is as last written, a write may be lost, so nothing is known about the slot any more.
func (q *Suspects) observe(id LayerID, slot int, sum uint32, was Fit) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s, ok := q.m[id][slot]; ok && was != fitsInPart && (s.truth == nil || s.truth.local != sum) {
		q.m[id][slot] = suspect{}
	}
}

// expected returns the entry that stood when the slot was first seen unfit; SumAbsent: unknown.
func (q *Suspects) expected(id LayerID, slot int) uint32 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.m[id][slot].expected
}

// Forget removes what is known of a slot.
func (q *Suspects) Forget(id LayerID, slot int) {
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

// ForgetLayer is Forget for all slots.
func (q *Suspects) ForgetLayer(id LayerID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.n -= len(q.m[id])
	delete(q.m, id)
}

// CopySlots gives one layer what is known of some slots of another.
func (q *Suspects) CopySlots(from, to LayerID, slots geom.SlotSet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for slot, s := range q.m[from] {
		if !slots.Has(slot) || q.n >= suspectsMax {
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

// Fits reports whether data is the true content of a damaged block.
func (q *Suspects) Fits(bad blockstore.BadBlock, data []byte) bool {
	if len(data) != blockSize {
		return false
	}
	sum := BlockSum(bad.VDisk, bad.Block, data)
	if bad.Suspect || bad.Sum == SumLost {
		id := geom.ChunkOf(bad.VDisk, bad.Block)
		return q.fingerprint(LayerID{id, bad.Layer}, int(bad.Block-geom.ChunkFirst(id.Chunk))).matches(data, sum)
	}
	return sum == bad.Sum
}

// Each calls visit with each suspect and the birth of its layer. visit must not call q.
func (q *Suspects) Each(visit func(a wal.Addr, birth uint64)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, slots := range q.m {
		for slot := range slots {
			visit(wal.Addr{VDisk: id.VDisk, Block: geom.ChunkFirst(id.Chunk) + uint64(slot)}, id.Birth)
		}
	}
}
