package device

import (
	"dfs/blockstore"
	"dfs/internal/errors"
)

var _ blockstore.ViewDevice = (*Device)(nil)

// Changes is blockstore.ViewDevice's. It reads no data.
func (d *Device) Changes(from, to blockstore.View, after *blockstore.ChunkID,
	limit int) (page []blockstore.Change, next *blockstore.ChunkID, err error) {
	if from >= to && to != blockstore.Live || limit <= 0 {
		return nil, nil, errors.New(errors.KindInvalid, "device: cannot list %d changes from snapshot %d to %d", limit, from, to)
	}
	if err := d.enterComplete(); err != nil {
		return nil, nil, err
	}
	defer d.leave()
	if err := d.snapshots.Load().check(from, to); err != nil {
		return nil, nil, err
	}
	stacks, err := d.listAfter(after, limit)
	if err != nil {
		return nil, nil, err
	}
	if err := d.snapshots.Load().check(from, to); err != nil { // the listing may lack what a deletion has freed
		return nil, nil, err
	}
	for i := range stacks {
		id, e := stacks[i].id, &stacks[i].e
		if written, trimmed := e.changes(e.bornBefore(uint64(from)), e.seenBy(to)); !written.or(trimmed).empty() {
			n := chunkBlocks(id.Chunk)
			page = append(page, blockstore.Change{ChunkID: id, Written: written.bitmap(n), Trimmed: trimmed.bitmap(n)})
		}
	}
	if len(stacks) == limit {
		last := stacks[limit-1].id
		next = &last
	}
	return page, next, nil
}
