package snapshots

import (
	"cmp"
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/wire/snapshotpb"
)

// holdings says which snapshots hold which space.
func (m *Manager) holdings(ctx context.Context) *snapshotpb.Holdings {
	out := &snapshotpb.Holdings{}
	var list []blockstore.Snapshot
	m.replica.View(func(s *blockstore.State, _ uint64) {
		list = s.Snapshots()
		out.LiveStoreBlocks = s.Space().UsedBlocks - s.Held()
		out.LivePoolBlocks = s.Pool().LiveBlocks + s.Pool().Zeros
	})
	out.Store = placeRuns(list, m.replica.SnapshotUsage().Runs)
	out.Pool = placeRuns(list, m.pool.HeldRuns())
	caller, known := access.Caller(ctx)
	mayList := !known || caller.Role == pki.RoleAdmin || caller.Role == pki.RoleNode
	for _, s := range list {
		holder := &snapshotpb.Holder{Temporary: snapshotpb.OwnerOf(s.Name) != 0}
		if mayList {
			holder.Name = s.Name
		}
		if match := backupName.FindStringSubmatch(s.Name); match != nil {
			holder.BackupId = match[1]
		}
		out.Holders = append(out.Holders, holder)
	}
	return out
}

// placeRuns turns the ends of each run into positions in list. It leaves out a run whose snapshots are all gone.
func placeRuns(list []blockstore.Snapshot, runs map[[2]blockstore.View]uint64) (placed []*snapshotpb.Run) {
	byView := func(s blockstore.Snapshot, v blockstore.View) int { return cmp.Compare(s.View, v) }
	for ends, blocks := range runs {
		first, _ := slices.BinarySearchFunc(list, ends[0], byView)
		end, _ := slices.BinarySearchFunc(list, ends[1]+1, byView)
		if first < end {
			placed = append(placed, &snapshotpb.Run{First: uint32(first), Last: uint32(end - 1), Blocks: blocks})
		}
	}
	return placed
}
