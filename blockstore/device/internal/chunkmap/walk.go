package chunkmap

import (
	"maps"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
)

// visitor runs within a transaction of the table, so it must not use the map. It must not keep the pointer.
type visitor func(*Listed)

// walk visits up to limit chunks of the map as it is now, in [lo, hi], in order. If it stops at the limit, it returns
// the last of them.
func (m *Map) walk(lo, hi blockstore.ChunkID, limit int, visit visitor) (last *blockstore.ChunkID, _ error) {
	if limit <= 0 {
		return nil, nil
	}
	w := walker{m: m, left: limit, visit: visit}
	end, err := m.likelyEnd(lo, hi, limit)
	if err == nil {
		err = w.merge(lo, end)
	}
	if err == nil && w.left > 0 && end != hi {
		rest, _ := Successor(&end)
		err = w.merge(rest, hi)
	}
	if err != nil || w.left > 0 {
		return nil, err
	}
	return &w.current.ID, nil
}

// walkAfter is walk for all chunks that follow after.
func (m *Map) walkAfter(after *blockstore.ChunkID, limit int, visit visitor) (last *blockstore.ChunkID, _ error) {
	from, ok := Successor(after)
	if !ok {
		return nil, nil
	}
	return m.walk(from, LastID, limit, visit)
}

// likelyEnd shortens a range to what the table alone would fill. Otherwise each page of a listing would copy all the
// uncommitted changes after it.
func (m *Map) likelyEnd(lo, hi blockstore.ChunkID, limit int) (blockstore.ChunkID, error) {
	if lo.VDisk == hi.VDisk || m.uncommittedChunks() <= limit {
		return hi, nil
	}
	end, left := hi, limit+limit/8 // some of the table's chunks may have been removed
	err := m.Table.Ascend(lo, func(id blockstore.ChunkID, _ Entry) bool {
		left--
		if left <= 0 && geom.Less(id, hi) {
			end = id
		}
		return left > 0
	})
	return end, err
}

func (m *Map) uncommittedChunks() int {
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	if m.frozen == nil {
		return len(m.delta.entries)
	}
	return len(m.delta.entries) + len(m.frozen.entries)
}

// uncommittedIn copies the changes in [lo, hi]. Several vdisks cost a look at every uncommitted change.
func (m *Map) uncommittedIn(lo, hi blockstore.ChunkID) map[blockstore.ChunkID]Entry {
	changes := map[blockstore.ChunkID]Entry{}
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	m.delta.collect(lo, hi, changes)
	if m.frozen != nil {
		m.frozen.collect(lo, hi, changes)
	}
	return changes
}

// walker is the state of one walk.
type walker struct {
	m       *Map
	visit   visitor
	left    int
	current Listed
}

// merge visits the table's chunks in [lo, hi], overlaid by the uncommitted changes. It reads those first, because a
// commit may move them into the table.
func (w *walker) merge(lo, hi blockstore.ChunkID) error {
	changes := w.m.uncommittedIn(lo, hi)
	ids := slices.SortedFunc(maps.Keys(changes), blockstore.ChunkID.Compare)
	passChangesUpTo := func(end blockstore.ChunkID) (replacesEnd bool) {
		for ; len(ids) > 0 && !geom.Less(end, ids[0]); ids = ids[1:] {
			if e := changes[ids[0]]; e.exists() {
				w.pass(ids[0], e)
			}
			replacesEnd = ids[0] == end
		}
		return replacesEnd
	}
	err := w.m.Table.Ascend(lo, func(id blockstore.ChunkID, e Entry) bool {
		if geom.Less(hi, id) {
			return false
		}
		if isReplaced := passChangesUpTo(id); !isReplaced {
			w.pass(id, e)
		}
		return w.left > 0
	})
	if err == nil && w.left > 0 {
		passChangesUpTo(hi)
	}
	return err
}

func (w *walker) pass(id blockstore.ChunkID, e Entry) {
	if w.left > 0 {
		w.left--
		w.current = Listed{id, e}
		w.visit(&w.current)
	}
}
