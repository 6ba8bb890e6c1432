package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"dfs/backup/archive"
	"dfs/internal/base/flow"
	"dfs/internal/wire/snapshotpb"
)

// A backup copies blocks, so it also copies a damaged file system without an error. It is known to be sound only if
// fsck has passed on its own snapshot. A later check proves nothing, because a repair may lie between.

// fsck reads every inode, which may cost far more than an incremental backup. So a file system with more than
// fsckAlwaysInodes is checked only once in fsckInterval.
const (
	fsckAlwaysInodes = 50_000
	fsckInterval     = 7 * 24 * time.Hour
)

// Verdict is what fsck has said about the snapshot of a backup.
type Verdict int

// The verdicts.
const (
	Unchecked Verdict = iota
	Passed
	Failed
)

// LastSound returns the backup that a prune keeps beyond its retention: the newest that has passed, or else the newest
// before the first that has failed. backups is oldest first.
func LastSound[B any](backups []B, verdictOf func(B) Verdict) (last B, found bool) {
	for _, b := range slices.Backward(backups) {
		if verdictOf(b) == Passed {
			return b, true
		}
	}
	for _, b := range backups {
		if verdictOf(b) == Failed {
			break
		}
		last, found = b, true
	}
	return last, found
}

// FirstFailed returns the failed backup on which LastSound's choice rests, if none has passed. A prune keeps it too,
// because the next one would otherwise take a later, unchecked backup for sound.
func FirstFailed[B any](backups []B, verdictOf func(B) Verdict) (first B, found bool) {
	hasPassed := slices.ContainsFunc(backups, func(b B) bool { return verdictOf(b) == Passed })
	i := slices.IndexFunc(backups, func(b B) bool { return verdictOf(b) == Failed })
	if hasPassed || i <= 0 {
		return first, false
	}
	return backups[i], true
}

// fsckPlace is the place of the run that records the cluster's last verdict. Like an origin's, no directory has it.
func fsckPlace() string { return fmt.Sprintf("%x", sha256.Sum256([]byte("fsck"))) }

// Judge has fsck check the snapshot of a finished backup if that is due, and records the verdict for dfs status.
// lastPassed dates the target's last checked backup, and is zero unless that one has passed.
// The backup is stored already, so every failure gives only a notice.
func (c Cluster) Judge(ctx context.Context, h archive.Header, without archive.LeftOut, lastPassed time.Time,
	to flow.Reporter,
) Verdict {
	if c.Fsck == nil || !c.fsckIsDue(ctx, h, lastPassed) {
		return Unchecked
	}
	damage, err := c.Fsck(ctx, h.Name, without)
	if err != nil {
		to.Noticef("this backup is not known to be sound: %v", err)
		return Unchecked
	}
	verdict, run := Passed, &snapshotpb.BackupRun{DirectoryId: originDirectory, Place: fsckPlace()}
	if damage != "" {
		verdict = Failed
		run.FailedFsckUnixNanos = h.Snapshot.UnixNano
		to.Noticef("warning: this backup holds a damaged file system, so some files may not restore (%s). "+
			"Follow the advice of dfs fsck, and extract what is missing from an earlier backup before the next one runs", damage)
	}
	record(ctx, c.Runs, run, to)
	return verdict
}

func (c Cluster) fsckIsDue(ctx context.Context, h archive.Header, lastPassed time.Time) bool {
	if h.Full() || h.Snapshot.Time().Sub(lastPassed).Abs() >= fsckInterval || c.hasFewInodes(ctx, h.Name) {
		return true
	}
	last, err := lastRun(ctx, c.Runs, fsckPlace())
	return err == nil && last.GetFailedFsckUnixNanos() != 0 // only a backup that passes ends the warning
}

// hasFewInodes goes by two upper bounds: each inode has a number, and a block in the store.
func (c Cluster) hasFewInodes(ctx context.Context, snapshot string) bool {
	snapshots, err := c.Logical().Snapshots(ctx)
	if err != nil {
		return false
	}
	s, err := FindSnapshot(snapshots, snapshot)
	return err == nil && min(s.NextInode, s.UsedBlocks) <= fsckAlwaysInodes
}
