package fstest

import (
	"bytes"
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
