package filerpc

import (
	"context"
	"testing"

	"dfs/blockstore"
)

// pagedReplica has one chunk in each of the vdisks 1 to vdisks, and lists 100 at a time.
type pagedReplica struct {
	blockstore.SnapshotReplica
	vdisks uint64
	listed uint64
}

func (r *pagedReplica) ChangesLocal(_ context.Context, _, _ blockstore.View, after *blockstore.ChunkID) (
	page []blockstore.Change, next *blockstore.ChunkID, err error) {
	vdisk := uint64(1)
	if after != nil {
		vdisk = after.VDisk + 1
	}
	for ; vdisk <= r.vdisks && len(page) < 100; vdisk++ {
		page = append(page, blockstore.Change{VDisk: vdisk, Written: []byte{1}})
		r.listed++
	}
	if vdisk <= r.vdisks {
		next = &page[len(page)-1].ChunkID
	}
	return page, next, nil
}

func TestSnapshotCheckListsEachChunkOnce(t *testing.T) {
	replica := &pagedReplica{vdisks: 250}
	blocks := &snapshotBlocks{replica: replica}
	walk := func(after, last uint64) {
		t.Helper()
		for after < last {
			chunks, err := blocks.Chunks(t.Context(), &blockstore.ChunkID{VDisk: after}, 7)
			if err != nil || len(chunks) == 0 || len(chunks) > 7 {
				t.Fatalf("after vdisk %d: %d chunks, %v", after, len(chunks), err)
			}
			for _, c := range chunks {
				if after++; c.VDisk != after {
					t.Fatalf("got vdisk %d, want %d", c.VDisk, after)
				}
			}
		}
	}
	walk(0, replica.vdisks)
	if replica.listed != replica.vdisks {
		t.Errorf("the replica has listed %d chunks for a walk over %d", replica.listed, replica.vdisks)
	}
	if chunks, err := blocks.Chunks(t.Context(), &blockstore.ChunkID{VDisk: replica.vdisks}, 7); err != nil || len(chunks) > 0 {
		t.Errorf("after the last chunk: %v, %v", chunks, err)
	}
	walk(120, 130) // leaves a surplus, which the next walk must not get
	walk(10, 20)
}
