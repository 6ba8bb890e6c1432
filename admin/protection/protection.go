// Package protection has the lines in which dfs says what the owner's files are protected against. They are no
// warnings: they change no verdict and no exit code, and cause no notification.
package protection

import (
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/vocab/leaveout"
)

// Risk names a line for programs.
type Risk string

// The risks, in the order of their lines.
const (
	PoolDisk  Risk = "pool_disk"
	StoreDisk Risk = "store_disk"
	Box       Risk = "box" // only in a cluster of several boxes
	Deletion  Risk = "deletion"
	SiteLoss  Risk = "site_loss" // of all boxes at once
	Unnoticed Risk = "unnoticed"
)

// State says whether the files are protected against a risk now.
type State string

// The states.
const (
	Yes     State = "yes"
	No      State = "no"
	Unknown State = "unknown"
	Unused  State = "unused" // the cluster has no such part
)

// The numbers of snapshots that the usual schedule keeps.
const (
	Hourly = 24
	Daily  = 7
	Weekly = 4
)

// Schedule is the arguments of dfs that set the usual schedule of snapshots.
const Schedule = "snapshot schedule --hourly 24 --daily 7 --weekly 4"

// Line describes one risk. It has a Fact, a Command or both.
type Line struct {
	Risk  Risk   `json:"risk"`
	Title string `json:"title"` // completes "protected against"
	State State  `json:"state"`
	Fact  string `json:"fact,omitempty"`
	// Command is a shell line that closes the gap. In the state Yes, it undoes the damage instead.
	Command string `json:"command,omitempty"`
	// LeftOut is the exception to a Yes that rests on backup jobs.
	LeftOut *LeftOut `json:"left_out,omitempty"`
	// HasRoutine is set if the schedule, job or target for this risk is known to exist, even if it fails.
	HasRoutine bool `json:"-"`
}

// LeftOut describes the files that every job against a risk leaves out of its backups.
type LeftOut struct {
	leaveout.Totals
	// AtMost says that the totals are those of one job, and that other jobs may back up some of these files.
	AtMost bool `json:"at_most,omitempty"`
	// Paths are the folders with these files. There are none for a monitor, or if a list has changed since its last backup.
	Paths []string `json:"paths,omitempty"`
}

// String returns a printable text such as "3 files (1.2 GiB) in /cameras, /films".
func (l LeftOut) String() string {
	amount := l.Totals.String()
	switch {
	case l.Files == 0: // the folders or the list are newer than the last backup
		amount = "new large files"
	case l.AtMost:
		amount = "up to " + amount
	}
	if len(l.Paths) == 0 {
		return amount
	}
	var words []string
	for _, path := range l.Paths {
		words = append(words, escape.ShellWord(path))
	}
	return amount + " in " + strings.Join(words, ", ")
}
