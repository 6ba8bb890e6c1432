// Package save adds a backup to a repository. It needs no private key.
//
// One pass in the order of addresses does the work. So memory does not depend on the number of files or changes,
// unless the run leaves folders out:
//
//	left_out.go finds the files to leave out
//	merge.go    joins the snapshot's changes with the previous index, into batches of blocks to keep or to read
//	encode.go   reads and encodes several batches at once
//	writer.go   fills packs and index parts, and writes progress notes
//	upload.go   sends those objects while the next ones fill
//	check.go    checks each object against its source, and the finished backup with fsck
package save

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/vocab/leaveout"
)

// Options of a run.
type Options struct {
	Snapshot string // to back up; if empty, the run takes one
	Full     bool   // read everything, and share no object with earlier backups
	// AllowForeign accepts a repository whose newest backup this cluster does not descend from.
	AllowForeign bool
	// LeaveOut has the folders whose large files the backup leaves out, as clean paths from the root.
	LeaveOut []string
	// LeaveNothingOut confirms an empty LeaveOut. That is needed if the newest backup leaves something out.
	LeaveNothingOut bool
	// PackBytes and PartEntries are the sizes to aim for. The defaults are 16 MiB and 4096.
	PackBytes, PartEntries int
	flow.Reporter
}

// Result describes a finished run.
type Result struct {
	Root      format.Name
	Header    archive.Header // Base is the snapshot since which the run read changes
	Resumed   bool           // an interrupted backup was finished first
	Repaired  bool           // a copy of an object was written again from its twin
	Read      uint64         // bytes of blocks read from the cluster
	Refreshed uint64         // the part of Read that had not changed
	Written   uint64         // bytes of packs, index parts and roots
	// Incomplete says that the backup lacks blocks that the cluster could not read.
	Incomplete bool
	Foreign    []format.Name // the backups of other series
	LeftOut    leaveout.Result
}

type run struct {
	Options
	cluster   backup.Cluster
	repo      *repo.Repository
	lock      *repo.Lock
	inventory *repo.Inventory
	snapshots []blockstore.Snapshot
	newest    format.Name     // zero if there is no root
	base      *format.Root    // the newest root; nil if it cannot be read
	number    uint32          // of the next backup
	continued map[string]bool // the series that it continues
	result    Result
}

// Run makes a backup:
//
//  1. Take the lock, refuse a foreign repository, and replace lost copies of the objects that are stored twice.
//  2. Finish an interrupted backup, if its note is still of use.
//  3. Take a snapshot, and write its changes along with the current blocks of sparse and damaged packs.
//  4. Remove this repository's older snapshots.
func Run(ctx context.Context, c backup.Cluster, to *repo.Repository, o Options) (Result, error) {
	o.PackBytes, o.PartEntries = cmp.Or(o.PackBytes, 16<<20), cmp.Or(o.PartEntries, 4096)
	r := &run{Options: o, cluster: c, repo: to}
	err := r.steps(ctx)
	c.ReportFailedCheck(ctx, err, o.Reporter)
	switch {
	case err != nil && ctx.Err() != nil:
		err = errors.New(errors.KindInterrupted, "the backup was interrupted; the same command continues it")
	case errors.Is(err, errors.KindNoSpace):
		err = errors.New(errors.KindNoSpace, "%w. Earlier backups are intact, and the same command continues once "+
			"there is room; %s", err, r.roomAdvice())
	case errors.Is(err, errors.KindStale):
		err = errors.New(errors.KindStale, "a snapshot was removed while the backup read it; run it again: %w", err)
	}
	return r.result, err
}

// roomAdvice names a prune only if that would remove a backup.
func (r *run) roomAdvice() string {
	var backups int
	if r.inventory != nil {
		backups = len(r.inventory.Names(format.KindRoot))
	}
	const leaveOut = "leave out the folders that you can replace, with --leave-out PATH"
	if backups < 2 {
		return "free space there, choose a larger target, or " + leaveOut
	}
	return leaveOut + ", or see what this would free: " +
		r.repo.Command(fmt.Sprint("backup prune --dry-run --keep ", backups/2))
}

func (r *run) steps(ctx context.Context) (err error) {
	purpose := repo.ForBackup
	if len(r.LeaveOut) > 0 {
		purpose = repo.ForSmallerBackup
	}
	if r.lock, err = r.repo.Lock(ctx, purpose); err != nil {
		return err
	}
	defer r.lock.Unlock()
	if err := r.prepare(ctx); err != nil {
		return err
	}
	if err := r.resume(ctx); err != nil {
		return err
	}
	r.freeAbandoned(ctx)
	if err := r.cleanUp(ctx); err != nil || r.result.Resumed && r.Snapshot != "" {
		return err
	}
	if err := r.add(ctx); err != nil {
		return err
	}
	return r.cleanUp(ctx)
}

func (r *run) prepare(ctx context.Context) (err error) {
	if r.snapshots, err = r.cluster.Logical().Snapshots(ctx); err != nil {
		return err
	}
	if _, err := backup.FindSnapshot(r.snapshots, r.Snapshot); err != nil && r.Snapshot != "" {
		return err
	}
	if r.inventory, err = r.repo.Inventory(ctx); err != nil {
		return err
	}
	if err := r.inventory.Enrol(ctx); err != nil {
		return err
	}
	if err := r.admit(ctx); err != nil {
		return err
	}
	if roots := r.inventory.Names(format.KindRoot); len(roots) > 0 {
		r.newest = roots[len(roots)-1]
		if r.base, err = r.inventory.Root(ctx, r.newest); err != nil && !errors.Is(err, errors.KindCorrupt) {
			return err
		}
	}
	if err := r.checkListIsStated(); err != nil {
		return err
	}
	r.number = r.newest.Number + 1
	if r.inventory.Manifest.Coverage != format.Exhaustive {
		r.number = max(r.number, r.lastFinished()+1)
	}
	if err := r.lock.Delete(ctx, r.inventory.Temporary); err != nil {
		return err
	}
	return r.repairCopies(ctx)
}

func (r *run) prefix() string { return backup.SnapshotPrefix(r.repo.ID) }

// lastFinished returns the number of this cluster's last backup as its snapshots show it, or 0. A finished backup
// removes the older snapshots, so the oldest is its own.
func (r *run) lastFinished() uint32 {
	resumable := len(r.inventory.Names(format.KindNote)) > 0
	if resumable || len(r.inventory.Names(format.KindIndex)) == 0 {
		return 0 // the snapshot may be that of an unfinished first backup
	}
	for _, s := range r.snapshots {
		digits, ours := strings.CutPrefix(s.Name, r.prefix())
		if number, err := strconv.ParseUint(digits, 10, 30); ours && err == nil {
			return uint32(number)
		}
	}
	return 0
}

// exists reports whether the cluster has the snapshot of a backup.
func (r *run) exists(h archive.Header) bool {
	return h.Cluster == r.cluster.ID && r.hasSnapshot(h.Snapshot)
}

func (r *run) record(ctx context.Context, unfinished string) {
	backup.RecordRepositoryRun(ctx, r.cluster, r.repo.ID, r.repo.Address, unfinished, r.Reporter)
}

// whyNotBase returns "" if a backup of a snapshot can build on the newest root.
func (r *run) whyNotBase(of blockstore.View) string {
	switch number := r.newest.Number; {
	case r.base == nil:
		return fmt.Sprintf("backup %d cannot be read", number)
	case r.base.Header.Cluster != r.cluster.ID:
		return fmt.Sprintf("backup %d is of another cluster", number)
	case r.base.Header.Recipients != r.repo.Recipients.Digest():
		return fmt.Sprintf("backup %d has other recipients", number)
	case !r.exists(r.base.Header):
		return fmt.Sprintf("snapshot %q of backup %d is gone", r.base.Header.Name, number)
	case r.base.Header.Snapshot.View > of:
		return fmt.Sprintf("backup %d is of a newer snapshot", number)
	case slices.ContainsFunc(r.base.Parts, func(p format.Part) bool { return !r.inventory.Usable(p.Stored()) }):
		return fmt.Sprintf("backup %d has lost a part of its index", number)
	}
	return ""
}

func (r *run) takeSnapshot(ctx context.Context) (_ blockstore.Snapshot, err error) {
	name := r.Snapshot
	if name == "" {
		name = fmt.Sprintf("%s%06d", r.prefix(), r.number)
		r.record(ctx, name)
		if err = r.cluster.CreateSnapshot(ctx, name); err == nil {
			r.snapshots, err = r.cluster.Logical().Snapshots(ctx)
		}
	}
	if err != nil {
		return blockstore.Snapshot{}, err
	}
	return backup.FindSnapshot(r.snapshots, name)
}

func (r *run) add(ctx context.Context) error {
	s, err := r.takeSnapshot(ctx)
	if err != nil {
		return err
	}
	a := r.repo.Address
	if !a.Remote() && r.cluster.Holds(ctx, filepath.Join(a.Path, repo.Config().Name.String()), uint64(s.View)) {
		r.Noticef("warning: %s is inside a mount of the cluster that it backs up, and is lost with that cluster", a)
	}
	for {
		var start format.Note
		var earlier archive.Header
		if why := r.whyNotBase(s.View); why == "" && !r.Full {
			start.Base, earlier = r.newest.ID, r.base.Header
		} else if r.newest.Number > 0 && !r.Full {
			r.Noticef("%s, so this run reads and uploads everything", why)
		}
		if start.Header, err = r.cluster.Header(ctx, s, earlier); err == nil {
			start.LeftOut, err = r.findLeftOut(ctx, s.View, r.Reporter)
		}
		if err != nil {
			// No run can resume this snapshot, and it would keep a restore out of an empty cluster.
			return cmp.Or(err, r.cleanUp(ctx))
		}
		start.Header.Cluster, start.Header.Recipients = r.cluster.ID, r.repo.Recipients.Digest()
		if err := r.complete(ctx, &start); !r.lostBase(&start, err) {
			return err
		}
	}
}

// lostBase reports whether an attempt has failed because it found the index of its base damaged.
func (r *run) lostBase(start *format.Note, err error) bool {
	return errors.Is(err, errors.KindCorrupt) && start.Base != 0 && r.whyNotBase(start.Header.Snapshot.View) != ""
}

// isSpent reports whether an earlier run has taken a snapshot that neither the newest backup nor this run needs.
func (r *run) isSpent(s blockstore.Snapshot) bool {
	isOfNewest := r.base != nil && archive.PointOf(s) == r.base.Header.Snapshot
	return strings.HasPrefix(s.Name, r.prefix()) && s.Name != r.Snapshot && !isOfNewest
}

// cleanUp removes all notes, and this repository's snapshots except that of the newest backup.
func (r *run) cleanUp(ctx context.Context) error {
	var notes []string
	for _, n := range r.inventory.Names(format.KindNote) {
		notes = append(notes, n.String())
		delete(r.inventory.Sizes, n)
	}
	if err := r.lock.Delete(ctx, notes); err != nil {
		return err
	}
	var left []blockstore.Snapshot
	for _, s := range r.snapshots {
		if !r.isSpent(s) {
			left = append(left, s)
		} else if err := r.lock.Check(ctx); err != nil {
			return err
		} else if err := r.cluster.RemoveSnapshot(ctx, s.Name); err != nil && !errors.Is(err, errors.KindNotExist) {
			return errors.New(errors.KindOf(err), "removing snapshot %q, which is no longer needed: %w", s.Name, err)
		}
	}
	r.snapshots = left
	return nil
}
