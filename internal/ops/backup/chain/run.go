package chain

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"dfs/blockstore"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/archive"
)

// run is one call of ToDirectory.
type run struct {
	job
	dir       string
	id        string // of the directory
	location  backup.Location
	listing   *Listing
	snapshots []blockstore.Snapshot
}

// ToDirectory adds a backup to dir, which it creates if needed:
//
//  1. Finish an interrupted backup, or discard it if it no longer fits, or takes the room that the old chain needs.
//  2. Take a snapshot, unless one is named.
//  3. Write the changes since the newest backup whose snapshot still exists, or else a full backup.
//  4. Remove this directory's snapshots, except the one that the next run needs.
func ToDirectory(ctx context.Context, c backup.Cluster, dir string, o Options) (backup.Result, error) {
	location, err := backup.Locate(dir)
	if err != nil {
		return backup.Result{}, err
	}
	if err := location.Check(ctx, c.Runs, dir, o.Moved); err != nil {
		return backup.Result{}, err
	}
	r := &run{cluster: c, options: o, dir: dir, location: location}
	if err := r.checkSnapshot(ctx); err != nil {
		return backup.Result{}, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return backup.Result{}, err
	}
	_ = durable.SyncDir(filepath.Join(dir, "..")) // the parent need not be readable
	lock, err := lockDirectory(dir)
	if err != nil {
		return backup.Result{}, err
	}
	defer lock.Close()
	err = r.steps(ctx)
	switch {
	case diskFull(err):
		err = errors.New(errors.KindNoSpace, "the disk of %s is full; earlier backups are intact, "+
			"and the same command continues once there is room: %w", dir, err)
	case err != nil && ctx.Err() != nil:
		err = errors.New(errors.KindInterrupted, "the backup was interrupted; the same command continues it")
	}
	return r.result, err
}

// diskFull reports whether the target has no room, as opposed to the cluster.
func diskFull(err error) bool {
	local, ok := stderrors.AsType[*os.PathError](err)
	return ok && (stderrors.Is(local, syscall.ENOSPC) || stderrors.Is(local, syscall.EDQUOT))
}

// prefix returns how the names of this directory's snapshots begin.
func (r *run) prefix() string { return "backup-" + r.id + "-" }

func (r *run) record(ctx context.Context, unfinished string) {
	r.location.Record(ctx, r.cluster.Runs, r.id, unfinished, r.options.Reporter)
}

func (r *run) steps(ctx context.Context) (err error) {
	if err := r.refresh(ctx); err != nil {
		return err
	}
	if err := r.checkRequest(); err != nil {
		return err
	}
	if r.id, err = idOf(r.dir); err != nil {
		return err
	}
	for _, p := range r.listing.Partial {
		if err := r.resume(ctx, p); err != nil {
			return err
		}
	}
	if err := r.removeSnapshots(ctx); err != nil {
		return err
	}
	if r.result.Resumed && r.options.Snapshot != "" {
		return nil
	}
	return cmp.Or(r.addBackup(ctx), r.removeSnapshots(ctx))
}

func (r *run) refresh(ctx context.Context) (err error) {
	if r.listing, err = List(r.dir); err != nil {
		return err
	}
	r.snapshots, err = r.cluster.Logical().Snapshots(ctx)
	return err
}

// checkSnapshot refuses a named snapshot that does not exist.
func (r *run) checkSnapshot(ctx context.Context) error {
	if r.options.Snapshot == "" {
		return nil
	}
	snapshots, err := r.cluster.Logical().Snapshots(ctx)
	if err == nil {
		_, err = backup.FindSnapshot(snapshots, r.options.Snapshot)
	}
	return err
}

// checkRequest refuses what would change the nature of the directory unnoticed.
func (r *run) checkRequest() error {
	if r.listing.encrypted() && r.options.Recipients.Digest() == (archive.Digest{}) &&
		(!r.options.Full || !r.options.NoEncryption) {
		return errors.New(errors.KindInvalid, "the backups in %s are encrypted; give the same --recipient as before. "+
			"To stop encrypting, give --full --no-encryption", r.dir)
	}
	if r.options.Full {
		return nil
	}
	for _, e := range slices.Backward(r.listing.Entries) {
		const remedy = "or start a new chain with --full"
		switch h := e.Header; {
		case errors.Is(e.Err, errors.KindTooNew):
			return e.Err
		case h == archive.Header{}:
			continue
		case h.Cluster != r.cluster.ID:
			return errors.New(errors.KindForeign, "%s holds backups of cluster %s, and this is cluster %s; "+
				"use another directory, %s", r.dir, h.Cluster, r.cluster.ID, remedy)
		case h.Recipients == r.options.Recipients.Digest():
			return nil
		case h.Encrypted():
			return errors.New(errors.KindInvalid, "the backups in %s are encrypted to other recipients; "+
				"give the same --recipient as before, %s", r.dir, remedy)
		default:
			return errors.New(errors.KindInvalid, "the backups in %s are not encrypted; leave out --recipient, %s", r.dir, remedy)
		}
	}
	return nil
}

func (r *run) exists(p archive.Point) bool {
	return slices.ContainsFunc(r.snapshots, func(s blockstore.Snapshot) bool { return archive.PointOf(s) == p })
}

// resume finishes or discards an interrupted backup.
func (r *run) resume(ctx context.Context, e *Entry) error {
	p, err := openPartial(e.Path)
	if err != nil {
		return err
	}
	defer p.file.Close()
	reader, err := archive.NewReader(p.file)
	why := "its header is damaged"
	switch {
	case err == nil:
		why = r.whyNotResume(e.Number, reader.Header)
	case !stderrors.Is(err, io.EOF) && !errors.Is(err, errors.KindCorrupt) && !errors.Is(err, errors.KindForeign):
		return inFile(e.Path, err)
	}
	if why != "" {
		return r.discard(e, why)
	}
	r.options.Noticef("resuming backup %d, of snapshot %q", e.Number, reader.Header.Name)
	r.record(ctx, reader.Header.Name)
	w, err := p.resume(ctx, reader)
	if err == nil {
		err = r.complete(ctx, e.Number, reader.Header, p, w)
	}
	if (diskFull(err) || stderrors.Is(err, syscall.EFBIG)) && r.canDoWithout(reader.Header) {
		return r.discard(e, "the disk has no room for this full backup, so the old chain continues")
	} else if err != nil {
		return err
	}
	r.result.Resumed = true
	r.options.Full = false // the resumed backup is the full one
	if !r.result.Incomplete {
		r.options.Noticef("backup %d is complete", e.Number)
	}
	return nil
}

// canDoWithout reports whether h is a full backup in whose place this run may write an incremental one.
func (r *run) canDoWithout(h archive.Header) bool {
	return h.Full() && !r.options.Full &&
		slices.ContainsFunc(r.listing.Entries, func(e *Entry) bool { return r.whyNotBase(e, h) == "" })
}

func (r *run) discard(e *Entry, why string) error {
	r.options.Noticef("discarding the unfinished backup %d: %s", e.Number, why)
	if err := os.Remove(e.Path); !errors.Is(err, errors.KindNotExist) { // a failed commit removes the file
		return err
	}
	return nil
}

func (r *run) whyNotResume(number int, h archive.Header) string {
	o := r.options
	switch base := r.listing.baseOf(h); {
	case h.Cluster != r.cluster.ID:
		return "it is of another cluster"
	case !r.exists(h.Snapshot) || !h.Full() && !r.exists(h.Base):
		return "a snapshot that it needs is gone"
	case number < r.listing.nextNumber() || !h.Full() && (base == nil || base.Err != nil || base.Damaged):
		return "it does not fit the other backups"
	case h.Recipients != o.Recipients.Digest() || o.Full && !h.Full() || o.Snapshot != "" && o.Snapshot != h.Name:
		return "it was begun with other options"
	}
	return ""
}

func (r *run) addBackup(ctx context.Context) error {
	number, name := r.listing.nextNumber(), r.options.Snapshot
	if name == "" {
		name = fmt.Sprintf("%s%06d", r.prefix(), number)
		r.record(ctx, name)
		if err := r.cluster.CreateSnapshot(ctx, name); err != nil {
			return err
		}
		if err := r.refresh(ctx); err != nil {
			return err
		}
	}
	s, err := backup.FindSnapshot(r.snapshots, name)
	if err != nil {
		return err
	}
	if r.cluster.Holds(ctx, filepath.Join(r.dir, idFile), uint64(s.View)) {
		r.options.Noticef("warning: %s is inside a mount of the cluster that it backs up. Each backup contains the "+
			"earlier ones, and all are lost with the cluster; use a directory on another disk", r.dir)
	}
	var newest archive.Header
	if n := len(r.listing.Entries); n > 0 && !r.options.Full {
		newest = r.listing.Entries[n-1].Header
	}
	header, err := r.header(ctx, s, newest)
	if err != nil {
		return err
	}
	if base := r.chooseBase(header); base != nil && base.Header.Snapshot == header.Snapshot {
		r.options.Noticef("backup %d already holds snapshot %q", base.Number, name)
		r.result.Header, r.result.Number, r.result.Path = base.Header, base.Number, base.Path
		r.record(ctx, "")
		return nil
	} else if base != nil {
		header.Base = base.Header.Snapshot
	}
	if err := removeMarks(fileOf(r.dir, number, completeSuffix)); err != nil { // of a discarded attempt
		return err
	}
	p, err := openPartial(fileOf(r.dir, number, partialSuffix))
	if err != nil {
		return err
	}
	defer p.file.Close()
	w, err := archive.NewWriter(p, header)
	if err != nil {
		return err
	}
	r.result.Written += uint64(w.Size())
	return r.complete(ctx, number, header, p, w)
}

// chooseBase returns the newest backup that h can follow, or nil. It reports why that is not the newest of all.
func (r *run) chooseBase(h archive.Header) *Entry {
	if r.options.Full || len(r.listing.Entries) == 0 {
		return nil
	}
	newest := r.listing.Entries[len(r.listing.Entries)-1]
	for _, e := range slices.Backward(r.listing.Entries) {
		if r.whyNotBase(e, h) == "" {
			if e != newest {
				r.options.Noticef("%s; using backup %d as the base", r.whyNotBase(newest, h), e.Number)
			}
			return e
		}
	}
	r.options.Noticef("%s; making a full backup", r.whyNotBase(newest, h))
	return nil
}

func (r *run) whyNotBase(e *Entry, h archive.Header) string {
	switch {
	case e.Err != nil:
		return e.Err.Error()
	case e.Damaged:
		return fmt.Sprintf("a verification has found damage in the chain of backup %d", e.Number)
	case e.Incomplete:
		return fmt.Sprintf("backup %d is incomplete", e.Number)
	case e.Header.Cluster != h.Cluster || e.Header.Recipients != h.Recipients:
		return fmt.Sprintf("backup %d has another cluster or other recipients", e.Number)
	case !r.exists(e.Header.Snapshot):
		return fmt.Sprintf("snapshot %q of backup %d is gone", e.Header.Name, e.Number)
	case e.Header.Snapshot.View > h.Snapshot.View:
		return fmt.Sprintf("backup %d is of a newer snapshot", e.Number)
	}
	return ""
}

func (r *run) complete(ctx context.Context, number int, h archive.Header, p *partial, w *archive.Writer) (err error) {
	skipped := skipLog{path: fileOf(r.dir, number, completeSuffix)}
	source := r.cluster.Logical()
	source.Skip = skipped.add
	if err := r.dump(ctx, source, h, w); errors.Is(err, errors.KindTimeout) {
		// A block without a good copy ends here while a node is down, and stays in this snapshot.
		return errors.New(errors.KindTimeout,
			"%w. The same command continues this backup; to start afresh instead, remove snapshot %q", err, h.Name)
	} else if errors.Is(err, errors.KindCorrupt) && !stderrors.Is(err, archive.ErrFailedCheck) {
		return errors.New(errors.KindCorrupt, "%w. dfs fsck names the files: %s. "+
			"Then remove snapshot %q and run the backup again", err, advice.ForDamagedFiles, h.Name)
	} else if err != nil {
		return err
	}
	source.NameSkipped(ctx, h.Snapshot.View, skipped.spans, r.options.Reporter)
	r.result.Incomplete = IsMarked(skipped.path)
	r.result.Number = number
	if r.result.Path, err = p.commit(); err != nil {
		return err
	}
	r.record(ctx, "")
	if r.result.Incomplete {
		return nil
	}
	verdict := r.cluster.Judge(ctx, h, r.listing.lastPassed(), r.options.Reporter)
	if err := setVerdict(r.result.Path, verdict); err != nil {
		r.options.Noticef("warning: the result of fsck is not recorded, so prune will not know it: %v", err)
	}
	return nil
}

// removeSnapshots removes this directory's snapshots, except that of the newest usable backup. It removes none while
// an unfinished backup may need them.
func (r *run) removeSnapshots(ctx context.Context) error {
	if ctx.Err() != nil {
		return nil // the next run removes them
	}
	if err := r.refresh(ctx); err != nil || len(r.listing.Partial) > 0 {
		return err
	}
	var needed archive.Point
	for _, e := range r.listing.Entries {
		if e.Err == nil && !e.Incomplete && r.exists(e.Header.Snapshot) {
			needed = e.Header.Snapshot
		}
	}
	for _, s := range r.snapshots {
		if !strings.HasPrefix(s.Name, r.prefix()) || archive.PointOf(s) == needed || s.Name == r.options.Snapshot {
			continue
		}
		if err := r.cluster.RemoveSnapshot(ctx, s.Name); err != nil && !errors.Is(err, errors.KindNotExist) {
			return errors.New(errors.KindOf(err), "removing snapshot %q, which is no longer needed: %w", s.Name, err)
		}
	}
	return r.refresh(ctx)
}
