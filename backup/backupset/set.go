// Package backupset puts the two formats of backups behind one interface, Set:
//
//	Chain        a directory of archives, or one file or pipe; package chain does the work
//	Repository   a local or remote repository; the packages below repo do the work
//
// IsRepository says which of them a TARGET is. After Chain.Switch a directory holds both, and the repository has the
// newer backups. Results are data for the caller to print. Errors and notices are sentences for the user.
package backupset

import (
	"context"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/extract"
	"dfs/backup/lost"
	"dfs/backup/online"
	"dfs/backup/repo/prune"
	"dfs/backup/restore"
	"dfs/fs/partial"
	"dfs/internal/base/flow"
	"dfs/internal/vocab/leaveout"
)

// Set is the backups in one target. It is not safe for concurrent use.
type Set interface {
	// Save backs up a snapshot. The backup is durable when Save returns no error.
	Save(ctx context.Context, from online.Cluster, o SaveOptions) (Saved, error)
	// List describes the backups without reading their data. A damaged backup is no error.
	List(ctx context.Context) (Listing, error)
	// Verify reads the backups, and gives KindCorrupt if one is damaged or the newest is incomplete.
	Verify(ctx context.Context, o VerifyOptions) error
	// Prune removes old backups. The result says what was removed, also after an error.
	Prune(ctx context.Context, o PruneOptions) (Pruned, error)
	// Extract copies a file or tree of a backup to the local path dest.
	Extract(ctx context.Context, from Choice, path, dest string) (extract.Result, error)
	// Restore loads a backup into an empty cluster. After a success, the caller calls ReportLosses on the result.
	Restore(ctx context.Context, from Choice, into online.Cluster) (Restored, error)
	// ForLostFiles returns the backups as sources of lost data, oldest first. It reads none of their data.
	ForLostFiles(ctx context.Context, d *archive.Decoder) ([]lost.Backup, error)
}

// Observer receives what a Set has to say while it works.
type Observer struct {
	// Notice gets a sentence for the user.
	Notice func(text string)
	// Begin returns the reporter for an activity that starts now, such as "verifying".
	Begin func(activity string) flow.Reporter
}

// SaveOptions are the options of Save.
type SaveOptions struct {
	Snapshot     string             // to back up; if empty, Save takes one
	Full         bool               // read and write everything
	Recipients   archive.Recipients // a repository's are fixed, and Save refuses others
	NoEncryption bool               // allow a plain backup after encrypted ones
	Moved        bool               // for Switch: allow another mount point than in the last run
	Since        string             // for a pipe: write only the changes since this snapshot
	AllowForeign bool               // for a repository: accept the backups of another file system
	// LeaveOut and LeaveNothingOut are those of save.Options. A pipe refuses LeaveOut.
	LeaveOut        []string
	LeaveNothingOut bool
}

// Saved describes a new backup.
type Saved struct {
	backup.Result
	Refreshed uint64        // the bytes of Read that had not changed
	Took      time.Duration // without connecting to the cluster
	LeftOut   leaveout.Result
	Err       error // not nil exactly if the backup is incomplete
}

// Backup describes one stored backup.
type Backup struct {
	Number  int
	Path    string
	Bytes   int64          // that its run wrote
	Header  archive.Header // zero if it cannot be read
	Taken   time.Time      // zero if unknown
	Base    int            // in a chain: the number of the backup that it follows, or 0
	State   State
	Err     error // why the backup is not Whole
	Verdict backup.Verdict
	LeftOut leaveout.Totals
}

// State says how much of a backup can be restored.
type State int

// The states of a backup.
const (
	Whole      State = iota
	Incomplete       // it has zeros in place of data that the cluster had lost
	Damaged          // the target has lost some of it, or of a backup that it needs
)

// Listing is the result of List.
type Listing struct {
	Backups []Backup // oldest first
	// Explain sends the Observer notices on what the list does not show, such as unfinished backups. It may read more.
	Explain func(context.Context) error
}

// VerifyOptions are the options of Verify.
type VerifyOptions struct {
	Decoder  *archive.Decoder // if it has a key, Verify also decrypts all that it reads
	Fraction float64          // for a repository: see verify.Options
	Intact   func(Verified)   // is called for each backup without damage, oldest first
	Damaged  func(error)      // is called for each other backup, and for each damaged object of a repository
}

// Verified describes a backup without damage.
type Verified struct {
	Path       string // in a chain
	Number     int    // in a repository
	Header     archive.Header
	Incomplete bool
	Decoded    bool // false if the backup is encrypted and there was no key
	Verdict    backup.Verdict
}

// PruneOptions are the options of Prune.
type PruneOptions struct {
	prune.Options
	Decoder  *archive.Decoder
	CheckKey bool // first check that Decoder opens the newest backup
}

// Pruned is the result of Prune.
type Pruned struct {
	Removed []Backup // oldest first. Only Number and Taken are known.
	Kept    int
	Freed   uint64 // bytes
	Doubt   string // why more stays than the retention asks for, with the remedy
}

// Choice names a backup, and has the key for it.
type Choice struct {
	At      string // a number or a snapshot's name; empty for the newest backup
	Decoder *archive.Decoder
}

// Restored describes a finished restore.
type Restored struct {
	restore.Result
	Took time.Duration
	// ReportLosses sends notices that name the files for which the backup lacks data, and then returns KindCorrupt.
	// It returns nil if there are no such files.
	ReportLosses func(context.Context) error
}

// restoreInto is the part of Restore that both formats share.
func restoreInto(ctx context.Context, into online.Cluster, source restore.Source, o Observer) (Restored, error) {
	start := time.Now()
	result, err := into.Restore(ctx, source, o.Begin("restoring"))
	if err == nil && len(result.Lost) > 0 {
		o.Notice("files with zeros in place of lost data have the suffix " + partial.Suffix)
		if failure := into.ListZeroed(ctx, result, o.Begin("listing")); failure != nil {
			o.Notice("warning: dfs status will not report the files that have zeros in place of data: " + failure.Error())
		} else {
			o.Notice("dfs pool status --lost names them; they get their names back from dfs restore --lost TARGET, " +
				"or with their zeros from: dfs fsck --accept-loss PATH")
		}
	}
	noLosses := func(context.Context) error { return nil }
	return Restored{Result: result, Took: time.Since(start), ReportLosses: noLosses}, err
}
