package main

import (
	"context"
	"fmt"
	"slices"

	"dfs/admin"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/recovery/repair"
)

func (o *operator) listLost(ctx context.Context, asJSON bool) error {
	files, _, err := o.client.LostFiles(ctx, func(p admin.FsckProgress) {
		o.progress.show("checking %s: %d so far", p.Step, p.Done)
	})
	switch {
	case err != nil:
		return err
	case asJSON:
		err = o.printJSON(append([]admin.LostFile{}, files...))
	case len(files) == 0:
		o.printf("no file has lost data; for a snapshot, run dfs fsck --snapshot NAME\n")
		if pool, err := o.client.PoolStatus(ctx); err == nil { // the list is right without it
			o.showDamagedSnapshots(pool)
		}
	default:
		for _, f := range files {
			o.printf("%q (inode %d): %s\n", f.Path, f.Ino, f.Text)
		}
	}
	if len(files) > 0 && !slices.ContainsFunc(files, func(f admin.LostFile) bool { return !f.Zeroed }) {
		return errors.New(errors.KindCorrupt,
			"restore these files from a backup with dfs restore --lost TARGET, or remove them; "+
				"to keep them as they are, run: dfs fsck --accept-loss PATH")
	}
	if len(files) > 0 {
		return errors.New(errors.KindCorrupt,
			"these files cannot be read whole: bring their disks back (see: dfs disk ls), "+
				"or restore them from a backup with dfs restore --lost TARGET")
	}
	return err
}

func (o *operator) showDamagedSnapshots(p *admin.Pool) {
	for _, name := range p.DamagedSnapshots {
		o.printf("snapshot %q has lost data\n", name)
	}
}

// showLosses names the files that the text of a report leaves out. It only counts the current zeroed files, so that they
// do not bury the result of each later check.
func (o *operator) showLosses(report *admin.FsckReport, isSnapshot bool) {
	shown := map[fsck.Problem]bool{}
	for _, p := range report.Problems {
		shown[fsck.Problem{Kind: fsck.Kind(p.Kind), Ino: p.Ino, Path: p.Path, Text: p.Text}] = true
	}
	zeroed := 0
	for _, loss := range report.Losses {
		if loss.Kind == fsck.ZeroedData && !isSnapshot {
			zeroed++
		} else if !shown[loss.Problem] {
			o.printf("%s\n", loss)
		}
	}
	if zeroed > 0 {
		o.notice(fmt.Sprintf("some files, %d in all, have zeros in place of lost data (see: dfs pool status --lost)", zeroed))
	}
}

func (o *operator) acceptLoss(ctx context.Context, options repair.Options) error {
	cl, err := o.cluster().Dial(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	return repair.AcceptLoss(ctx, o.client, cl, options)
}
