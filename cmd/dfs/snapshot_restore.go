package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/backup/online"
	"dfs/blockstore"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/internal/vocab/quota"
	poolreport "dfs/pool/report"
	"dfs/recovery/snaprestore"
)

// snapshotRestore is one run of dfs snapshot restore or dfs snapshot undelete.
type snapshotRestore struct {
	*operator
	name, path            string
	delete, onlyMissing   bool
	keepAdded             bool
	replaceOpen           bool
	dryRun, asJSON        bool
	hasQuotas, storeGrows bool // of the cluster; see snaprestore.Room
	result                restoreResult

	undeletes  bool // the run finds the name, unless it is given
	withCopied bool
	dialog     *dialog.Dialog // nil if nobody can be asked
	copied     []string       // see snaprestore.Removals
}

func newSnapshotRestoreCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "restore [CLUSTER] NAME PATH", Short: "return a file or a tree to its state in a snapshot",
		Long: `Return PATH, which starts at the root of dfs, to its state in the snapshot NAME. Mounts keep running.
Files that have changed since then are replaced by their old versions. To undelete only, give --only-missing.
Old files beside newer ones can corrupt a database or an app. So if it replaces files, and PATH also has
files that the snapshot lacks, give --delete to remove those, or --keep-added to keep them.
The command first takes a snapshot, from which it can be undone. It expires with the weekly ones.
A version with lost data replaces no file.

Data in the pool is not copied, and needs no new space. The exception is a file that lives on outside PATH.
--dry-run shows what such copies take. A restore is refused before its first change if it does not fit the
free space or a quota, or if it would replace or remove a file that a program has open on any machine.

After an interruption, run the command again. It exits with 1 if a path could not be restored.`,
		Example: "  dfs snapshot restore --only-missing auto-daily-2026-03-02 /photos\n" +
			"  dfs snapshot restore --dry-run auto-daily-2026-03-02 /photos\n" +
			"  dfs snapshot restore --delete before-upgrade /apps/wiki",
	}
	var r snapshotRestore
	c.Flags().BoolVar(&r.delete, "delete", false, "also remove what the snapshot lacks")
	c.Flags().BoolVar(&r.keepAdded, "keep-added", false, "keep what the snapshot lacks, also beside files that are replaced")
	c.Flags().BoolVar(&r.replaceOpen, "replace-open", false, "also replace and remove open files, whose programs then lose their next writes")
	c.Flags().BoolVar(&r.onlyMissing, "only-missing", false, "bring back what is missing, and change nothing that exists")
	c.Flags().BoolVar(&r.dryRun, "dry-run", false, "list the changes, and make none")
	c.Flags().BoolVar(&r.asJSON, "json", false, "print the result as JSON")
	return operate(c, 2, wait, func(ctx context.Context, o *operator) (err error) {
		r.operator, r.name = o, o.operands[0]
		if r.name == "" {
			return usage(c, stderrors.New("the snapshot's name is empty"))
		}
		if r.delete && (r.onlyMissing || r.keepAdded) {
			return usage(c, stderrors.New("--delete and a flag that keeps files exclude each other"))
		}
		if r.path, err = rootedPath(c, o.operands[1]); err != nil {
			return err
		}
		return r.run(ctx)
	})
}

func (r *snapshotRestore) run(ctx context.Context) error {
	source, err := r.cluster().OpenSnapshots(ctx)
	if err != nil {
		return err
	}
	defer source.Close()
	opt, err := r.options(ctx, source)
	if err != nil {
		return err
	}
	present, release, err := r.snapshotPresent(ctx)
	if err != nil {
		return fmt.Errorf("nothing was restored, because no snapshot of the present could be taken: %w", err)
	}
	defer func() {
		if r.result.Undo == "" {
			release()
		}
	}()
	if opt.Now, err = source.View(ctx, present); err != nil {
		return err
	}
	if r.undeletes {
		if err := r.findRemoval(ctx, &opt); err != nil {
			return err
		}
	}
	r.progress.show("comparing the snapshot with the present")
	restorer, err := snaprestore.Plan(ctx, opt)
	if err != nil {
		return err
	}
	room, err := r.room(ctx, source)
	if err != nil {
		return err
	}
	switch err := restorer.CheckRoom(ctx, room); {
	case errors.Is(err, errors.KindNoSpace), errors.Is(err, errors.KindQuota), errors.Is(err, errors.KindExist):
		return r.refuse(ctx, restorer, err)
	case err != nil:
		return err
	}
	report, err := r.restore(ctx, restorer, present)
	if stderrors.Is(err, restoring.ErrOpen) {
		return r.refuse(ctx, restorer, err)
	}
	if mayHaveChanged := err != nil || report.HasChanges(); mayHaveChanged && r.needsUndo() {
		r.result.Undo = present
	}
	return r.finish(report, err)
}

// needsUndo is false for an undelete, which ends no version of a file.
func (r *snapshotRestore) needsUndo() bool { return !r.dryRun && !r.undeletes }

func (r *snapshotRestore) setQuota(ctx context.Context, q snaprestore.Quota) error {
	limits := admin.QuotaLimits{Bytes: new(uint64(q.Limit.Blocks) * quota.BlockSize), Files: new(uint64(q.Limit.Files))}
	_, err := r.client.SetQuota(ctx, q.Path, limits)
	return err
}

func (r *snapshotRestore) options(ctx context.Context, source *online.Snapshots) (snaprestore.Options, error) {
	opt := snaprestore.Options{Store: source.Logical(), Path: r.path, Delete: r.delete, OnlyMissing: r.onlyMissing,
		RefusesMix: !r.delete && !r.keepAdded, ReplacesOpen: r.replaceOpen, SetQuota: r.setQuota,
		Change:   r.noteChange,
		Progress: func(done, total int) { r.progress.show("%d of %d files", done, total) },
		Notice:   func(path, text string) { r.notice(fmt.Sprintf("%q %s", path, text)) }}
	var err error
	if !r.undeletes {
		if opt.Old, err = source.View(ctx, r.name); err != nil {
			return opt, err
		}
	}
	features, err := r.client.UpgradeStatus(ctx)
	if err != nil {
		return opt, err
	}
	opt.Revives = slices.Contains(features.Active, blockstore.FeatureRevival.String())
	r.hasQuotas = slices.Contains(features.Active, blockstore.FeatureQuotas.String())
	if source.Pool == nil {
		return opt, nil
	}
	pool, err := r.settledPool(ctx)
	if err != nil {
		return opt, err
	}
	r.storeGrows = slices.ContainsFunc(pool.Nodes, func(n poolreport.Node) bool {
		return slices.ContainsFunc(n.Disks, func(d poolreport.Disk) bool { return d.SharesStore })
	})
	opt.Gaps = snaprestore.GapsOf(pool, source.PoolClient.Locate)
	if pool.Safety.FilesLackData() || pool.ZeroedFiles > 0 {
		opt.Losses = r.findLosses(ctx)
	}
	return opt, nil
}

// settledPool waits until a new leader knows which disks work. Until then it counts no data as unreachable.
func (r *snapshotRestore) settledPool(ctx context.Context) (*admin.Pool, error) {
	const pollInterval = 100 * time.Millisecond
	for {
		pool, err := r.client.PoolStatus(ctx)
		if err != nil || !pool.Settling {
			return pool, err
		}
		r.progress.show("waiting for the reports of the pool's disks")
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

func (r *snapshotRestore) room(ctx context.Context, source *online.Snapshots) (room snaprestore.Room, err error) {
	room.StoreGrows = r.storeGrows
	room.Cluster, err = flow.Fetch(ctx, func(ctx context.Context) (space.Cluster, error) {
		return source.PoolClient.ClusterSpace(ctx, false)
	})
	if err == nil && r.hasQuotas {
		room.Quotas, err = r.client.Quotas(ctx)
	}
	return room, err
}

// refuse ends a restore before its first change. A dry run lists its changes first, since they show the reason.
func (r *snapshotRestore) refuse(ctx context.Context, restorer *snaprestore.Restorer, refusal error) (err error) {
	r.result.Refusal = refusal.Error()
	var report snaprestore.Report
	if r.dryRun {
		report, err = restorer.Run(ctx, nil)
	}
	if r.dryRun || r.asJSON {
		err = cmp.Or(err, r.print(report, false))
	}
	return cmp.Or(err, fmt.Errorf("nothing was restored: %w", refusal))
}

// snapshotPresent takes the snapshot that can undo the restore, or else a temporary one.
func (r *snapshotRestore) snapshotPresent(ctx context.Context) (name string, release func(), _ error) {
	r.progress.show("taking a snapshot of the present")
	if !r.needsUndo() {
		return r.cluster().NamedOrTemporary(ctx, "", "restore")
	}
	stem := restoring.UndoPrefix + "restore-" + time.Now().UTC().Format("2006-01-02T150405Z")
	name = stem
	_, err := r.client.CreateSnapshot(ctx, name)
	for n := 2; errors.Is(err, errors.KindExist); n++ {
		name = fmt.Sprintf("%s-%d", stem, n)
		_, err = r.client.CreateSnapshot(ctx, name)
	}
	release = func() {
		const removeWait = 10 * time.Second
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeWait)
		defer cancel()
		if err := r.client.RemoveSnapshot(ctx, name); err != nil && !errors.Is(err, errors.KindNotExist) {
			r.notice(fmt.Sprintf("the snapshot %s is not needed, but could not be removed: %v", name, err))
		}
	}
	return name, release, err
}

func (r *snapshotRestore) restore(ctx context.Context, restorer *snaprestore.Restorer,
	present string,
) (report snaprestore.Report, err error) {
	if r.dryRun {
		return restorer.Run(ctx, nil)
	}
	cl, err := r.cluster().Dial(ctx)
	if err != nil {
		return report, err
	}
	defer cl.Close()
	if r.needsUndo() {
		r.progress.show("the snapshot %s has the present state", present)
	}
	err = fileserver.RunJob(ctx, cl, restoring.SessionName, slog.New(slog.DiscardHandler), func(s *fs.Server) (err error) {
		report, err = restorer.Run(ctx, s)
		return err
	})
	if err != nil && ctx.Err() == nil && r.isRemoved(ctx, r.name) {
		err = snaprestore.ErrSnapshotRemoved // the session has ended at a slot that was freed
	}
	return report, err
}

func (r *snapshotRestore) isRemoved(ctx context.Context, name string) bool {
	list, err := r.client.Snapshots(ctx)
	return err == nil && !slices.ContainsFunc(list, func(s admin.Snapshot) bool { return s.Name == name })
}

// findLosses returns the present files below the path that lack data. The restore does not look at unchanged files.
func (r *snapshotRestore) findLosses(ctx context.Context) map[string]string {
	files, _, err := r.client.LostFiles(ctx, func(p admin.FsckProgress) {
		r.progress.show("looking for lost data: %d %s so far", p.Done, p.Step)
	})
	if err != nil { // that must not block the way back
		r.notice(fmt.Sprintf("warning: the report will not name the unchanged files that have lost data: %v", err))
	}
	losses, top := map[string]string{}, path.Clean(r.path)
	for _, f := range files {
		if f.Path == top || strings.HasPrefix(f.Path, strings.TrimSuffix(top, "/")+"/") {
			losses[f.Path] = cmp.Or(f.Text, "it has lost data")
		}
	}
	return losses
}
