package chunkmap

import (
	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
)

// Successor returns the lowest id above after, which is the lowest of all if after is nil.
func Successor(after *blockstore.ChunkID) (id blockstore.ChunkID, ok bool) {
	if after == nil {
		return id, true
	}
	id = *after
	if id.Chunk++; id.Chunk == 0 {
		id.VDisk++
	}
	return id, *after != LastID
}

// list returns up to limit chunks of the map as it is now, in [lo, hi], in order.
func (m *Map) list(lo, hi blockstore.ChunkID, limit int) (page []Listed, _ error) {
	_, err := m.walk(lo, hi, limit, func(l *Listed) { page = append(page, *l) })
	if err != nil {
		return nil, err
	}
	return page, nil
}

// ListAfter returns up to limit stacks that follow after.
func (m *Map) ListAfter(after *blockstore.ChunkID, limit int) ([]Listed, error) {
	from, ok := Successor(after)
	if !ok || limit <= 0 {
		return nil, nil
	}
	return m.list(from, LastID, limit)
}

// ListVisible is list for the chunks that have a present block in a view.
func (m *Map) ListVisible(v blockstore.View, lo, hi blockstore.ChunkID, limit int) (out []Listed, err error) {
	for size, more := limit, limit > 0; more && !geom.Less(hi, lo); size = max(size, min(8*size, listPage)) {
		page, err := m.list(lo, hi, size)
		if err != nil {
			return nil, err
		}
		for i := range page {
			// A plain chunk needs no look at its bitmap: the map drops it with its last block.
			if e := &page[i].Entry; e.plain() || !e.visible(e.seenBy(v)).Empty() {
				out = append(out, page[i])
			}
		}
		if len(page) < size || len(out) >= limit {
			break
		}
		lo, more = Successor(&page[size-1].ID)
	}
	return out[:min(len(out), max(limit, 0))], nil
}

// ChunkInfos returns the ids and last indices of a page.
func ChunkInfos(page []Listed) []blockstore.ChunkInfo {
	infos := make([]blockstore.ChunkInfo, len(page))
	for i := range page {
		infos[i] = blockstore.ChunkInfo{ChunkID: page[i].ID, LastIndex: page[i].Entry.Last}
	}
	return infos
}

// Changes lists what differs between two views in the next limit stacks. KindStale if either view is gone.
func (m *Map) Changes(from, to blockstore.View, after *blockstore.ChunkID,
	limit int) (page []blockstore.Change, next *blockstore.ChunkID, err error) {
	if err := m.snapshots.Load().Check(from, to); err != nil {
		return nil, nil, err
	}
	next, err = m.walkAfter(after, limit, func(l *Listed) {
		if c, ok := l.change(from, to); ok {
			page = append(page, c)
		}
	})
	if err != nil {
		return nil, nil, err
	}
	if err := m.snapshots.Load().Check(from, to); err != nil { // the listing may lack what a deletion has freed
		return nil, nil, err
	}
	return page, next, nil
}
