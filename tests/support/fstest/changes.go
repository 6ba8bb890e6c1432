package fstest

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"dfs/blockstore"
	"dfs/wal"
)

// BlocksOf returns the present blocks of a disk, which may be nil.
func BlocksOf(d *Disk) map[wal.Addr][]byte {
	blocks := map[wal.Addr][]byte{}
	if d != nil {
		d.Each(func(a wal.Addr, data []byte) { blocks[a] = data })
	}
	return blocks
}

// Changes is blockstore.SnapshotReader.Changes for two disks; from may be nil. Its pages are short, so that callers must
// follow next.
func Changes(from, to *Disk, after *blockstore.ChunkID) (page []blockstore.Change, next *blockstore.ChunkID) {
	const pageSize = 50
	old, now := BlocksOf(from), BlocksOf(to)
	chunks := map[blockstore.ChunkID]blockstore.Change{}
	for _, a := range slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now)) {
		id := blockstore.ChunkOf(a)
		if after != nil && id.Compare(*after) <= 0 || old[a] != nil && bytes.Equal(old[a], now[a]) {
			continue
		}
		if _, ok := chunks[id]; !ok {
			chunks[id] = blockstore.Change{ChunkID: id, Written: make([]byte, 32), Trimmed: make([]byte, 32)}
		}
		bitmap, i := chunks[id].Written, a.Block-id.Span().Block
		if now[a] == nil {
			bitmap = chunks[id].Trimmed
		}
		bitmap[i/8] |= 1 << (i % 8)
	}
	page = slices.SortedFunc(maps.Values(chunks), func(a, b blockstore.Change) int { return a.Compare(b.ChunkID) })
	if len(page) <= pageSize {
		return page, nil
	}
	return page[:pageSize], &page[pageSize-1].ChunkID
}

// Diff is r.Diff in a single page, made of r.Changes.
func Diff(ctx context.Context, r blockstore.SnapshotReader, q blockstore.DiffQuery) (out blockstore.DiffPage, err error) {
	for i, t := range q.Intervals {
		for after, more := q.After, true; more; more = after != nil {
			var page []blockstore.Change
			if page, after, err = r.Changes(ctx, t.From, t.To, after); err != nil {
				return blockstore.DiffPage{}, err
			}
			for _, c := range page {
				if asksFor(q, c.ChunkID) {
					out.Changes = append(out.Changes, blockstore.IntervalChange{Change: c, Interval: i})
				}
			}
		}
	}
	slices.SortStableFunc(out.Changes, func(a, b blockstore.IntervalChange) int { return a.Compare(b.ChunkID) })
	return out, nil
}

func asksFor(q blockstore.DiffQuery, id blockstore.ChunkID) bool {
	return len(q.Ranges) == 0 || slices.ContainsFunc(q.Ranges, func(r blockstore.ChunkRange) bool {
		return r.VDisk == id.VDisk && r.First <= id.Chunk && id.Chunk <= r.Last
	})
}
