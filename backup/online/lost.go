package online

import (
	"context"

	"dfs/admin"
	"dfs/backup/lost"
	"dfs/blockstore/damage"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/partial"
	"dfs/internal/base/errors"
	"dfs/node/maintenance"
)

// RestoreLost checks the file system, and calls lost.Run for the files that lack data. Unless o.DryRun is set, it keeps
// repairs out meanwhile. It returns the files also after an error.
func (c Cluster) RestoreLost(ctx context.Context, from []lost.Backup, o lost.Options, checking func(admin.FsckProgress),
) (files []lost.File, _ error) {
	const name = "dfs restore --lost"
	cl, err := c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	s, err := maintenance.Open(ctx, cl, name, nil)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	target := lost.Target{ClusterID: cl.ID(), Lock: func(ctx context.Context) error {
		return maintenance.Lock(ctx, s.Clerk, func() { o.Notice("waiting for another restore or repair to end") })
	}}
	if !o.DryRun {
		if err := target.Lock(ctx); err != nil {
			return nil, err
		}
	}
	report, err := c.findLosses(ctx, checking)
	if err != nil || len(report.Losses) == 0 {
		return nil, err
	}
	target.Losses = report.Losses
	target.Repairs = report.Repairs
	image := fsimage.OfStore(s.Store.Read, s.Store.Presence, report.Index)
	view := zeroed.In(damage.Report(ctx), image)
	if target.Zeroed, err = loadZeroed(view, report.Losses); err != nil {
		return nil, err
	}
	if target.Links, err = partial.Links(damage.Report(ctx), image, target.Zeroed); err != nil {
		return nil, err
	}
	err = fileserver.RunJob(ctx, cl, name, nil, func(server *fs.Server) (err error) {
		target.Files = server
		files, err = lost.Run(ctx, target, from, o)
		return err
	})
	return files, err
}

func (c Cluster) findLosses(ctx context.Context, checking func(admin.FsckProgress)) (*admin.FsckReport, error) {
	report, err := c.Admin.Fsck(ctx, "", checking)
	switch {
	case err != nil:
		return nil, err
	case report.HeldBecause != nil:
		cause := report.HeldBecause
		return nil, errors.New(errors.KindOf(cause), "the search for lost files needs a snapshot: %w", cause)
	}
	return report, nil
}

// loadZeroed reads the list only if the check has found files on it. An unreadable list is a loss of its own.
func loadZeroed(view zeroed.View, losses []fsck.Loss) (zeroed.List, error) {
	for _, loss := range losses {
		if loss.Kind == fsck.ZeroedData {
			return view.List()
		}
	}
	return nil, nil
}
