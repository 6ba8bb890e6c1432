package backup

import (
	"context"
	"fmt"
	"io"
	"slices"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/ops/backup/archive"
	"dfs/wal"
)

// Cluster is the source of a backup.
type Cluster struct {
	ID             string
	Reader         blockstore.SnapshotReader
	Runs           Runs
	CreateSnapshot func(ctx context.Context, name string) error
	RemoveSnapshot func(ctx context.Context, name string) error
}

// Reporter receives what a run has to say. Either function may be nil. Calls do not overlap.
type Reporter struct {
	// Progress gets the bytes of blocks that are done, and their expected total or 0.
	Progress func(done, total uint64)
	// Notice gets a sentence for the user.
	Notice func(text string)
}

func (r Reporter) progress(done, total uint64) {
	if r.Progress != nil {
		r.Progress(done, total)
	}
}

func (r Reporter) notice(format string, args ...any) {
	if r.Notice != nil {
		r.Notice(fmt.Sprintf(format, args...))
	}
}

// Options of a backup.
type Options struct {
	Snapshot     string // to back up; if empty, ToDirectory takes one
	Full         bool   // start a new chain
	NoEncryption bool   // allow a plain backup after encrypted ones
	Moved        bool   // allow another mount point than in the last run
	Recipients   archive.Recipients
	Reporter
}

// Result describes a finished run.
type Result struct {
	Header  archive.Header // of the newest backup
	Number  int            // in its directory
	Path    string
	Resumed bool   // an interrupted backup was finished first
	Read    uint64 // bytes of blocks read from the cluster
	Written uint64 // bytes written to the target
}

// ToStream writes the snapshot o.Snapshot to out. If since names a snapshot, it writes only the changes after that one.
func ToStream(ctx context.Context, c Cluster, out io.Writer, since string, o Options) (Result, error) {
	snapshots, err := listSnapshots(ctx, c.Reader)
	if err != nil {
		return Result{}, err
	}
	s, err := FindSnapshot(snapshots, o.Snapshot)
	if err != nil {
		return Result{}, err
	}
	job := job{cluster: c, options: o}
	header, err := job.header(ctx, s)
	if err != nil {
		return Result{}, err
	}
	if since != "" {
		base, err := FindSnapshot(snapshots, since)
		if err != nil {
			return Result{}, err
		}
		if base.View >= s.View {
			return Result{}, errors.New(errors.KindInvalid, "snapshot %q is not older than snapshot %q", since, s.Name)
		}
		header.Base = archive.PointOf(base)
	}
	w, err := archive.NewWriter(out, header)
	if err != nil {
		return Result{}, err
	}
	job.result.Written = uint64(w.Size())
	err = job.dump(ctx, header, w)
	return job.result, err
}

// FindSnapshot returns the snapshot with the given name.
func FindSnapshot(snapshots []blockstore.Snapshot, name string) (blockstore.Snapshot, error) {
	i := slices.IndexFunc(snapshots, func(s blockstore.Snapshot) bool { return s.Name == name })
	if i < 0 {
		return blockstore.Snapshot{}, errors.New(errors.KindNotExist, "there is no snapshot %q; see dfs snapshot ls", name)
	}
	return snapshots[i], nil
}

// job is what runs into a directory and into a stream share.
type job struct {
	cluster Cluster
	options Options
	result  Result
}

// header returns the header of a full backup of s. It refuses a snapshot that holds no file system.
func (j *job) header(ctx context.Context, s blockstore.Snapshot) (archive.Header, error) {
	super, err := readBlock(ctx, j.cluster.Reader.At(s.View), layout.SuperAddr(), 0)
	if err != nil {
		return archive.Header{}, err
	}
	if _, err := layout.DecodeSuper(super); errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindBusy) {
		return archive.Header{}, errors.New(errors.KindOf(err), "there is nothing to back up: %w", err)
	}
	return archive.Header{Cluster: j.cluster.ID, Name: s.Name, Snapshot: archive.PointOf(s), UsedBlocks: s.UsedBlocks,
		NextInode: s.NextInode, Recipients: j.options.Recipients.Digest()}, nil
}

func readBlock(ctx context.Context, r blockstore.Reader, a wal.Addr, minIndex uint64) (block []byte, err error) {
	err = bounded(ctx, func(ctx context.Context) error {
		results, _, err := r.Read(ctx, []blockstore.ReadSpan{{VDisk: a.VDisk, Block: a.Block, Count: 1}}, minIndex)
		if err == nil {
			block = results[0].Data
		}
		return err
	})
	return block, err
}

// dump completes the archive that w has begun.
func (j *job) dump(ctx context.Context, header archive.Header, w *archive.Writer) error {
	encoder, err := archive.NewEncoder(j.options.Recipients)
	if err != nil {
		return err
	}
	var total uint64
	if _, resumed := w.Last(); header.Full() && !resumed {
		total = j.result.Read + header.UsedBlocks*wal.BlockSize
	}
	before := w.Size()
	d := dump{snapshots: j.cluster.Reader, header: header, out: w, encoder: encoder, wrote: func(read uint64) {
		j.result.Read += read
		j.options.progress(j.result.Read, total)
	}}
	err = d.run(ctx)
	j.result.Header = header
	j.result.Written += uint64(w.Size() - before)
	return err
}
