package main

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/ops/recovery/snaprestore"
)

func newSnapshotUndeleteCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "undelete [CLUSTER] PATH", Short: "bring back removed files from the right snapshot",
		Long: `Bring back the removed files at or below PATH, which starts at the root of dfs. No file that
exists is changed, and files that were renamed or moved stay where they are.

If PATH itself is gone, it returns from the newest snapshot that has it. Otherwise the command
takes the last snapshot before the largest removal below PATH. It says if other snapshots have
more removed files. To choose the snapshot yourself, use dfs snapshot restore --only-missing.`,
		Example: "  dfs snapshot undelete /photos\n  dfs snapshot undelete --dry-run /",
	}
	r := snapshotRestore{onlyMissing: true, undeletes: true}
	c.Flags().BoolVar(&r.dryRun, "dry-run", false, "list the changes, and make none")
	c.Flags().BoolVar(&r.asJSON, "json", false, "print the result as JSON")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) (err error) {
		r.operator = o
		if r.path, err = rootedPath(c, o.operands[0]); err != nil {
			return err
		}
		return r.run(ctx)
	})
}

// findRemoval chooses the snapshot of an undelete.
func (r *snapshotRestore) findRemoval(ctx context.Context, opt snaprestore.Options) (blockstore.View, error) {
	list, err := r.client.Snapshots(ctx)
	if err != nil {
		return 0, err
	}
	list = slices.DeleteFunc(list, func(s admin.Snapshot) bool { return blockstore.View(s.Index) >= opt.Now })
	if len(list) == 0 {
		return 0, errors.New(errors.KindNotExist, "there is no snapshot, so only a backup can have the files: see "+
			"dfs backup extract --help; for the future, run: dfs snapshot schedule --hourly 24 --daily 7 --weekly 4")
	}
	snapshots := make([]blockstore.Snapshot, len(list))
	for i, s := range list {
		snapshots[i] = blockstore.Snapshot{Name: s.Name, View: blockstore.View(s.Index), Time: s.Time}
	}
	opt.Progress = func(done, total int) { r.progress.show("looking for removed files: %d of %d snapshots", done, total) }
	found, err := snaprestore.FindRemoval(ctx, opt, snapshots)
	if err != nil {
		return 0, err
	}
	r.name = found.Before.Name
	r.result.Snapshot = r.name
	r.result.OtherRemoved = found.OtherPaths
	if !r.asJSON {
		r.printf("from the snapshot %s, taken %s\n", escape.Name(r.name), found.Before.Time.Local().Format(timeLayout))
	}
	return found.Before.View, nil
}
