package chunkmap

import (
	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
)

// Diff is blockstore.ViewDevice's, for a valid query.
func (m *Map) Diff(q blockstore.DiffQuery, limit int) (page blockstore.DiffPage, err error) {
	if err := m.checkViews(q); err != nil {
		return page, err
	}
	stacks, err := m.listRanges(q, limit)
	if err != nil {
		return page, err
	}
	if err := m.checkViews(q); err != nil { // the listing may lack what a deletion has freed
		return page, err
	}
	for i := range stacks {
		for n, t := range q.Intervals {
			if c, ok := stacks[i].change(t.From, t.To); ok {
				page.Changes = append(page.Changes, blockstore.IntervalChange{Change: c, Interval: n})
			}
		}
		if i+1 == limit || len(page.Changes) >= limit {
			page.Next = new(stacks[i].ID)
			break
		}
	}
	return page, nil
}

func (m *Map) checkViews(q blockstore.DiffQuery) error {
	set := m.snapshots.Load()
	for _, t := range q.Intervals {
		if err := set.Check(t.From, t.To); err != nil {
			return err
		}
	}
	return nil
}

// listRanges returns up to limit of the stacks that q asks for.
func (m *Map) listRanges(q blockstore.DiffQuery, limit int) (stacks []Listed, _ error) {
	if len(q.Ranges) == 0 {
		return m.ListAfter(q.After, limit)
	}
	for _, r := range q.Ranges {
		lo, hi := r.Bounds()
		if q.After != nil && !geom.Less(*q.After, hi) {
			continue
		}
		if resume, _ := Successor(q.After); geom.Less(lo, resume) {
			lo = resume
		}
		some, err := m.list(lo, hi, limit-len(stacks))
		if err != nil {
			return nil, err
		}
		stacks = append(stacks, some...)
		if len(stacks) == limit {
			break
		}
	}
	return stacks, nil
}

// change returns what differs in the chunk between two views, if anything does.
func (l *Listed) change(from, to blockstore.View) (_ blockstore.Change, ok bool) {
	lo, hi := l.Entry.bornBefore(uint64(from)), l.Entry.seenBy(to)
	if lo == hi {
		return blockstore.Change{}, false
	}
	written, trimmed := l.Entry.changes(lo, hi)
	if written.Or(trimmed).Empty() {
		return blockstore.Change{}, false
	}
	n := geom.ChunkBlocks(l.ID.Chunk)
	return blockstore.Change{ChunkID: l.ID, Written: written.Bitmap(n), Trimmed: trimmed.Bitmap(n)}, true
}
