package lost

import (
	"context"
	"time"

	"dfs/backup/archive"
	"dfs/blockstore/damage"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/partial"
)

// Target is a cluster, after a check.
type Target struct {
	ClusterID string
	Files     *fs.Server
	Losses    []fsck.Loss
	Repairs   []fsck.Repair // that the check has proposed; they only save reads
	Zeroed    zeroed.List
	Links     map[uint64][]partial.Link // of the zeroed files
	// Lock fails unless the caller still has the maintenance lock, which it has taken before the check.
	Lock func(context.Context) error
}

// Backup is a source of lost data.
type Backup struct {
	Number int
	Header archive.Header
	Open   func(context.Context) (Blocks, error)
	// IsFlawed says that the backup is known to lack something. A file is then read whole before it is used.
	IsFlawed bool
	// HidesLosses says that any block of zeros may stand for data that the cluster had already lost.
	HidesLosses bool
}

// Blocks is an open backup.
type Blocks struct {
	Image   fsimage.Extents
	Outline fsimage.Extents // has the same blocks as Image, with any contents
	Close   func()
}

// Progress says how far a run is.
type Progress struct {
	Done, Files int
	Bytes       uint64 // of file contents, read from backups
}

// Options are the options of Run. Both functions must be set.
type Options struct {
	Notice   func(text string)
	Progress func(Progress)
	// DryRun changes nothing. It compares sizes and times, but no contents.
	DryRun bool
}

// Outcome says what has become of a file.
type Outcome string

// The outcomes.
const (
	Restored  Outcome = "restored"  // it is whole again
	Rewritten Outcome = "rewritten" // it was readable, and no longer uses the remains of lost pieces
	Removed   Outcome = "removed"   // somebody has removed or replaced it since the check
	Beside    Outcome = "beside"    // it still lacks data, and an older version is beside it
	Lost      Outcome = "lost"      // it still lacks data
)

// IsWhole reports whether the file exists and lacks nothing.
func (o Outcome) IsWhole() bool { return o == Restored || o == Rewritten }

// File is the result for one file, and an element of the output of dfs restore --lost --json.
type File struct {
	Ino     uint64    `json:"inode"`
	Path    string    `json:"path"` // one of its names; empty if it has none
	Outcome Outcome   `json:"outcome"`
	Backup  int       `json:"backup,omitempty"` // the number of the one that was used
	Taken   time.Time `json:"backup_time,omitzero"`
	Copy    string    `json:"copy,omitempty"`   // the path of the version beside it
	Reason  string    `json:"reason,omitempty"` // why it is not whole
	// Refilled is the bytes that were written into the file itself. It may be positive with any outcome.
	Refilled uint64 `json:"bytes_refilled"`
}

// Run returns a result for each file that has a loss, by inode number, also after an error. What it reports is durable.
// An error means that the cluster or the target has failed, or that no backup is of this file system.
func Run(ctx context.Context, into Target, from []Backup, o Options) ([]File, error) {
	r := &run{Target: into, Options: o}
	r.files = filesOf(into)
	err := r.restoreAll(damage.Report(ctx), inOrderOfUse(from, into.ClusterID))
	results := make([]File, len(r.files))
	for i, f := range r.files {
		results[i] = f.File
		if f.isOpen() {
			results[i].Outcome = Lost
			results[i].Reason = "the command has ended early"
		}
	}
	return results, err
}
