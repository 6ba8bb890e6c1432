package device

import "dfs/blockstore"

// successor returns the lowest id above after, which is the lowest of all if after is nil.
func successor(after *blockstore.ChunkID) (id blockstore.ChunkID, ok bool) {
	if after == nil {
		return id, true
	}
	id = *after
	if id.Chunk++; id.Chunk == 0 {
		id.VDisk++
	}
	return id, *after != lastID
}

// listAfter returns up to limit stacks that follow after.
func (d *Device) listAfter(after *blockstore.ChunkID, limit int) ([]listed, error) {
	from, ok := successor(after)
	if !ok || limit <= 0 {
		return nil, nil
	}
	return d.list(from, lastID, limit)
}

// listVisible is list for the chunks that have a present block in a view.
func (d *Device) listVisible(v blockstore.View, lo, hi blockstore.ChunkID, limit int) (out []listed, err error) {
	for size, more := limit, limit > 0; more && !less(hi, lo); size = max(size, min(8*size, listPage)) {
		page, err := d.list(lo, hi, size)
		if err != nil {
			return nil, err
		}
		for i := range page {
			// A plain chunk needs no look at its bitmap, which a crash may have left behind its checksums.
			if e := &page[i].e; e.plain() || !e.visible(e.seenBy(v)).empty() {
				out = append(out, page[i])
			}
		}
		if len(page) < size || len(out) >= limit {
			break
		}
		lo, more = successor(&page[size-1].id)
	}
	return out[:min(len(out), max(limit, 0))], nil
}

func chunkInfos(page []listed) []blockstore.ChunkInfo {
	infos := make([]blockstore.ChunkInfo, len(page))
	for i := range page {
		infos[i] = blockstore.ChunkInfo{ChunkID: page[i].id, LastIndex: page[i].e.last}
	}
	return infos
}
