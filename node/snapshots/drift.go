package snapshots

import (
	"slices"

	"dfs/blockstore"
	"dfs/fs/restoring"
	"dfs/internal/wire/snapshotpb"
)

// Drift says how far the files have moved away from each snapshot. All figures are blocks.
type Drift struct {
	Snapshots           []Dropped // oldest first, without the temporary ones
	LiveStore, LivePool int64
	StoreCapacity       int64
	// DroppedPool is what the pool keeps and the present lacks. It is current, while each Dropped.Pool waits for the
	// collector, which counts again after a change of leader and after a restore.
	DroppedPool int64
	IsRestoring bool // dfs snapshot restore is changing files
}

// Dropped counts the blocks that a snapshot has and the present lacks, whether or not other snapshots have them too.
type Dropped struct {
	blockstore.Snapshot
	Store, Pool int64
}

// Drift reads the memory of the leader.
func (m *Manager) Drift() (d Drift) {
	var list []blockstore.Snapshot
	m.replica.View(func(s *blockstore.State, _ uint64) {
		list = s.Snapshots()
		d.LiveStore = int64(s.Space().UsedBlocks - s.Held())
		d.LivePool = int64(s.Pool().LiveBlocks)
		d.StoreCapacity = int64(s.Capacity())
		d.DroppedPool = int64(s.Pool().DroppedBlocks)
		for _, w := range s.Writers() {
			d.IsRestoring = d.IsRestoring || w.Name == restoring.SessionName
		}
	})
	store, pool := placeRuns(list, m.replica.SnapshotUsage().Runs), m.poolRuns(list)
	for i, s := range list {
		if snapshotpb.OwnerOf(s.Name) == 0 {
			d.Snapshots = append(d.Snapshots, Dropped{Snapshot: s, Store: blocksAt(store, uint32(i)), Pool: blocksAt(pool, uint32(i))})
		}
	}
	return d
}

// blocksAt sums the runs that include the snapshot at a position.
func blocksAt(runs []*snapshotpb.Run, position uint32) (blocks int64) {
	for _, run := range runs {
		if run.First <= position && position <= run.Last && !slices.Contains(run.Gaps, position) {
			blocks += int64(run.Blocks)
		}
	}
	return blocks
}
