package chain

import (
	"context"
	"io"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/fsimage/logical"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
	"dfs/wal"
)

// Options of a backup.
type Options struct {
	Snapshot     string // to back up; if empty, ToDirectory takes one
	Full         bool   // start a new chain
	NoEncryption bool   // allow a plain backup after encrypted ones
	Moved        bool   // allow another mount point than in the last run
	Recipients   archive.Recipients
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
	job := job{cluster: c, options: o}
	header, err := job.header(ctx, s, archive.Header{})
	if err != nil {
		return backup.Result{}, err
	}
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
	w, err := archive.NewWriter(out, header)
	if err != nil {
		return backup.Result{}, err
	}
	job.result.Written = uint64(w.Size())
	if err := job.dump(ctx, c.Logical(), header, w); err != nil {
		return job.result, err
	}
	c.Judge(ctx, header, s.Time, o.Reporter) // a stream has no earlier verdict that could grow old
	return job.result, nil
}

// job is what runs into a directory and into a stream share.
type job struct {
	cluster backup.Cluster
	options Options
	result  backup.Result
}

// header returns the header of a full backup of s. earlier is any backup of this cluster, or zero.
func (j *job) header(ctx context.Context, s blockstore.Snapshot, earlier archive.Header) (archive.Header, error) {
	h, err := j.cluster.Header(ctx, s, earlier)
	h.Cluster, h.Recipients = j.cluster.ID, j.options.Recipients.Digest()
	return h, err
}

// dump completes the archive that w has begun.
func (j *job) dump(ctx context.Context, from logical.Store, header archive.Header, w *archive.Writer) error {
	encoder, err := archive.NewEncoder(j.options.Recipients)
	if err != nil {
		return err
	}
	var total uint64
	if _, resumed := w.Last(); header.Full() && !resumed {
		total = j.result.Read + header.UsedBlocks*wal.BlockSize
	}
	before := w.Size()
	d := dump{snapshots: from, header: header, out: w, encoder: encoder, wrote: func(read uint64) {
		j.result.Read += read
		j.options.Advance(j.result.Read, total)
	}}
	err = d.run(ctx)
	j.cluster.ReportFailedCheck(ctx, err, j.options.Reporter)
	j.result.Header = header
	j.result.Written += uint64(w.Size() - before)
	return err
}
