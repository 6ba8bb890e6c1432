package snapshots

import (
	"cmp"
	"context"
	"time"

	"dfs/admin/protection"
	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/node/catalog"
)

// firstFilePoll is the time between two looks at a file system that is still empty.
const firstFilePoll = time.Second

// impliedKind marks a schedule that nobody has chosen, until its first run. Both entries are written in one commit, so
// their versions are equal until the owner sets a schedule.
var impliedKind = catalog.Kind[struct{}]{
	Prefix: "snapshot/implied", Magic: "dfs-snapshot-implied", Format: 1, Remedy: scheduleRemedy}

// ImplySchedule sets the usual schedule, unless the cluster has ever had one. The other operations share its commit.
func (m *Manager) ImplySchedule(ctx context.Context, others ...blockstore.CatalogOp) error {
	if scheduleKind.Get(m.replica, "").Version != 0 {
		return nil
	}
	mark, err := impliedKind.Encode(struct{}{})
	usual := schedule{hourly: protection.Hourly, daily: protection.Daily, weekly: protection.Weekly}
	others = append(others, impliedKind.PutOp("", mark, blockstore.AnyVersion))
	return cmp.Or(err, scheduleKind.Put(ctx, m.replica, "", usual, 0, others...))
}

// AwaitFirstFile holds an implied schedule back until hasFiles is true. A new cluster may be meant for dfs restore,
// which refuses one with snapshots.
func (m *Manager) AwaitFirstFile(ctx context.Context, hasFiles func(context.Context) bool) error {
	for {
		mark := impliedKind.Get(m.replica, "")
		if mark.Version == 0 {
			return nil
		}
		isChosen := scheduleKind.Get(m.replica, "").Version != mark.Version
		if isChosen || hasFiles(ctx) {
			return catalog.Commit(ctx, m.replica, impliedKind.DeleteOp(""))
		}
		if err := retry.Sleep(ctx, firstFilePoll); err != nil {
			return err
		}
	}
}
