package poolleader

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/node/poolleader/remains"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// runExaminer has a goroutine of its own, because a round that reads many damaged slots must not delay the collector.
func (t *term) runExaminer(ctx context.Context) {
	for retry.Sleep(ctx, roundInterval) == nil {
		var tab *table.Table
		var index uint64
		working := map[slot.DiskID]pool.Location{}
		t.view(func(now *table.Table, applied uint64) {
			tab, index = now.Clone(), applied
			for _, d := range tab.Disks {
				if at := locate(tab, d.ID, false); !t.reports.down(d.ID) {
					working[d.ID] = pool.Location{Disk: d.ID, Node: at.Node, Address: at.Address}
				}
			}
		})
		t.examiner.Round(ctx, tab, index, working)
	}
}

var _ remains.Cluster = (*term)(nil)

// Readable implements remains.Cluster.
func (t *term) Readable(ctx context.Context, copies []pool.Location, ref slot.Ref) slot.Info {
	return t.Options.Readable(ctx, copies, ref)
}

// newestSnapshotWith returns the name of the newest snapshot that keeps a damaged slot, or "".
func (t *term) newestSnapshotWith(damage map[slot.SegmentID]remains.Damage) string {
	var snapshots []blockstore.Snapshot
	t.Replica.View(func(s *blockstore.State, _ uint64) { snapshots = s.Snapshots() })
	for _, snapshot := range slices.Backward(snapshots) {
		for _, d := range damage {
			if slices.Contains(d.Views, snapshot.View) {
				return snapshot.Name
			}
		}
	}
	return ""
}
