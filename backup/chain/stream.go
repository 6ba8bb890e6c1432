package chain

import (
	"context"
	"io"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

// Options of a backup.
type Options struct {
	Snapshot   string // to back up
	Recipients archive.Recipients
	flow.Reporter
}

// ToStream writes the snapshot o.Snapshot to out. If since names a snapshot, it writes only the changes after that one.
// Lost data ends it with KindCorrupt, because a stream cannot be marked incomplete.
func ToStream(ctx context.Context, c backup.Cluster, out io.Writer, since string, o Options) (backup.Result, error) {
	snapshots, err := c.Logical().Snapshots(ctx)
	if err != nil {
		return backup.Result{}, err
	}
	s, err := backup.FindSnapshot(snapshots, o.Snapshot)
	if err != nil {
		return backup.Result{}, err
	}
	header, err := c.Header(ctx, s, archive.Header{})
	if err != nil {
		return backup.Result{}, err
	}
	header.Cluster, header.Recipients = c.ID, o.Recipients.Digest()
	if since != "" {
		base, err := backup.FindSnapshot(snapshots, since)
		if err != nil {
			return backup.Result{}, err
		}
		if base.View >= s.View {
			return backup.Result{}, errors.New(errors.KindInvalid, "snapshot %q is not older than snapshot %q", since, s.Name)
		}
		header.Base = archive.PointOf(base)
	}
	encoder, err := archive.NewEncoder(o.Recipients)
	if err != nil {
		return backup.Result{}, err
	}
	d := dump{snapshots: c.Logical(), header: header, encoder: encoder}
	result, err := d.run(ctx, out, o.Reporter)
	c.ReportFailedCheck(ctx, err, o.Reporter)
	if err == nil {
		c.Judge(ctx, header, archive.LeftOut{}, s.Time, o.Reporter) // a stream has no earlier verdict that could grow old
	}
	return result, err
}
