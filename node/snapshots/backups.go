package snapshots

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
	"dfs/node/catalog"
	"dfs/node/jobs"
)

// The catalog has the last run of dfs backup for each directory and place, under runPrefix + "ID/PLACE".
const (
	runPrefix   = "snapshot/backup/"
	runsMax     = 256 // a further run evicts the oldest
	runBytesMax = 2 << 10
)

var (
	// backupName matches the snapshots that package backup takes. The group is the id of the backup directory.
	backupName = regexp.MustCompile(`^backup-([0-9a-f]{8})-[0-9]{6,}$`)
	runID      = regexp.MustCompile(`^[0-9a-f]{8}/[0-9a-f]{64}$`)
)

// backupRun is the stored part of a snapshotpb.BackupRun.
type backupRun struct {
	MountPoint string `json:"mount_point"`
	Unfinished string `json:"unfinished,omitempty"`
	FailedFsck int64  `json:"failed_fsck_unix_nanos,omitempty"`
	StaysInBox bool   `json:"stays_in_box,omitempty"`
}

var runKind = catalog.Kind[backupRun]{
	Prefix: runPrefix, Magic: "dfs-backup-run", Format: 1, Remedy: "the next backup of that directory replaces it"}

// runEntries returns the recorded runs, newest first.
func (m *Manager) runEntries() []catalog.Entry[backupRun] {
	entries := runKind.List(m.replica)
	slices.SortFunc(entries, func(a, b catalog.Entry[backupRun]) int { return cmp.Compare(b.Version, a.Version) })
	return entries
}

func runToWire(e catalog.Entry[backupRun]) *snapshotpb.BackupRun {
	id, place, _ := strings.Cut(e.ID, "/")
	return &snapshotpb.BackupRun{
		DirectoryId: id, Place: place, MountPoint: e.Value.MountPoint, Unfinished: e.Value.Unfinished,
		FailedFsckUnixNanos: e.Value.FailedFsck, StaysInBox: e.Value.StaysInBox}
}

// backupRuns returns the readable runs, newest first.
func (m *Manager) backupRuns() (runs []*snapshotpb.BackupRun) {
	for _, entry := range m.runEntries() {
		if entry.Err == nil {
			runs = append(runs, runToWire(entry))
		}
	}
	return runs
}

// LastBackupRun implements snapshotpb.SnapshotsServer.
func (s service) LastBackupRun(ctx context.Context, in *snapshotpb.LastBackupRunRequest,
) (*snapshotpb.BackupRun, error) {
	if err := s.m.replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	for _, entry := range s.m.runEntries() {
		run := runToWire(entry)
		if run.GetPlace() != in.GetPlace() {
			continue
		}
		if entry.Err == nil {
			return run, nil
		}
		// An error would keep the backup from running, and so from replacing the entry.
		s.m.log.Warn("a backup cannot be compared with the last one into its place", "error", entry.Err)
	}
	return &snapshotpb.BackupRun{}, nil
}

// RecordBackupRun implements snapshotpb.SnapshotsServer.
func (s service) RecordBackupRun(ctx context.Context, in *snapshotpb.BackupRun,
) (*snapshotpb.RecordBackupRunResponse, error) {
	id := in.GetDirectoryId() + "/" + in.GetPlace()
	value, err := runKind.Encode(backupRun{in.GetMountPoint(), in.GetUnfinished(), in.GetFailedFsckUnixNanos(),
		in.GetStaysInBox()})
	if err != nil || !runID.MatchString(id) || len(value) > runBytesMax {
		return nil, errors.New(errors.KindInvalid, "the record of a backup is malformed or over %d bytes", runBytesMax)
	}
	if _, err := s.m.list(ctx); err != nil { // requires the feature
		return nil, err
	}
	ops := []blockstore.CatalogOp{runKind.PutOp(id, value, blockstore.AnyVersion)}
	others := slices.DeleteFunc(s.m.runEntries(), func(e catalog.Entry[backupRun]) bool { return e.ID == id })
	for i := runsMax - 1; i < len(others) && len(ops) < blockstore.CatalogOpsMax; i++ {
		ops = append(ops, runKind.DeleteOp(others[i].ID))
	}
	return &snapshotpb.RecordBackupRunResponse{}, catalog.Commit(ctx, s.m.replica, ops...)
}

// restingMax is how long one of a job's disks may be away before it counts as forgotten.
const restingMax = 90 * 24 * time.Hour

// withoutJobs removes the snapshots of backup jobs, which have warnings of their own.
func (m *Manager) withoutJobs(list []blockstore.Snapshot) []blockstore.Snapshot {
	for _, j := range jobs.In(m.replica) {
		list = slices.DeleteFunc(list, func(s blockstore.Snapshot) bool {
			match := backupName.FindStringSubmatch(s.Name)
			return match != nil && slices.Contains(j.Repositories, match[1]) &&
				time.Since(s.Time) < j.Every()+restingMax
		})
	}
	return list
}

// allStayInBox reports whether the last run of each directory with a snapshot in list has stayed on a member's machine.
// runs is newest first.
func allStayInBox(list []blockstore.Snapshot, runs []*snapshotpb.BackupRun) bool {
	return !slices.ContainsFunc(list, func(s blockstore.Snapshot) bool {
		match := backupName.FindStringSubmatch(s.Name)
		return match != nil && !lastRunOf(match[1], runs).GetStaysInBox()
	})
}

// lastRunOf returns nil if no run into the directory is recorded.
func lastRunOf(id string, runs []*snapshotpb.BackupRun) *snapshotpb.BackupRun {
	for _, run := range runs {
		if run.GetDirectoryId() == id {
			return run
		}
	}
	return nil
}

// stalestBackups finds the directory whose last finished backup is the oldest, and the directory that has waited
// longest for its first. Either may be nil. list is oldest first, and runs is newest first.
//
// A finished backup removes its directory's older snapshots, and an unfinished one does not. So the oldest snapshot of
// a directory dates its last finished backup, unless the last run has yet to finish with that very snapshot.
func stalestBackups(list []blockstore.Snapshot, runs []*snapshotpb.BackupRun,
) (finished, unfinished *snapshotpb.Backup) {
	seen := map[string]bool{}
	for _, s := range list {
		match := backupName.FindStringSubmatch(s.Name)
		if match == nil || seen[match[1]] {
			continue
		}
		id := match[1]
		seen[id] = true
		b := &snapshotpb.Backup{DirectoryId: id, UnixNanos: s.Time.UnixNano()}
		if lastRunOf(id, runs).GetUnfinished() == s.Name {
			unfinished = cmp.Or(unfinished, b)
		} else {
			finished = cmp.Or(finished, b)
		}
	}
	return finished, unfinished
}
