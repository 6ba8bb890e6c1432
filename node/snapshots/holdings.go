package snapshots

import (
	"cmp"
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/wire/snapshotpb"
	"dfs/node/poolleader/collector"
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
	out.Pool = m.poolRuns(list)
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

// poolRuns is placeRuns for all that snapshots hold in the pool.
func (m *Manager) poolRuns(list []blockstore.Snapshot) []*snapshotpb.Run {
	placed := placeRuns(list, m.pool.HeldRuns())
	for _, broken := range m.pool.BrokenRuns() {
		if run := placeBrokenRun(list, broken); run != nil {
			placed = append(placed, run)
		}
	}
	return placed
}

// placeBrokenRun returns nil if the run's snapshots are all gone.
func placeBrokenRun(list []blockstore.Snapshot, broken collector.BrokenRun) (run *snapshotpb.Run) {
	for i, s := range list {
		switch {
		case s.View < broken.Oldest || s.View > broken.Newest || slices.Contains(broken.Gaps, s.View):
		case run == nil:
			run = &snapshotpb.Run{First: uint32(i), Last: uint32(i), Blocks: broken.Blocks}
		default:
			for gap := run.Last + 1; gap < uint32(i); gap++ {
				run.Gaps = append(run.Gaps, gap)
			}
			run.Last = uint32(i)
		}
	}
	return run
}
