package salvage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/base/flow"
)

// Report is the result of a run.
type Report struct {
	DryRun bool `json:"dry_run"`
	// Finished is false if the run has stopped early. The other fields then describe the part that it has done.
	Finished bool `json:"finished"`
	// ByInode says that there was no store or standby. A whole file then only has no gap.
	ByInode   bool      `json:"by_inode"`
	AsOf      time.Time `json:"as_of,omitzero"`    // of the snapshot, or of the last entry of the log
	Snapshots []string  `json:"snapshots"`         // all that the store has
	Standby   string    `json:"standby,omitempty"` // the directory of the one that took the store's place

	Whole       uint64 `json:"whole"`         // names of any type but directories
	WholeBytes  uint64 `json:"whole_bytes"`   // their sizes; several names of a file count once
	Earlier     uint64 `json:"whole_earlier"` // those of Whole that an earlier run has copied
	Directories uint64 `json:"directories"`

	NotWhole []Loss   `json:"not_whole"` // by path
	Renamed  []Rename `json:"renamed"`   // by path; a dry run finds none
	Warnings []string `json:"warnings"`
}

// Rename is a file or directory whose name DEST does not take. That is no loss.
type Rename struct {
	Path       string `json:"path"` // as in Loss
	PathBase64 []byte `json:"path_base64,omitempty"`
	SavedAs    string `json:"saved_as"` // its name in DEST, in its directory
}

// State says what has become of something that is not whole.
type State string

// The states.
const (
	Partial   State = "partial"   // a file lacks data, or a directory lacks names
	Missing   State = "missing"   // nothing of it is in DEST
	Uncertain State = "uncertain" // it is in DEST, but may differ from the original
)

// Loss is something that is not whole.
type Loss struct {
	// Path begins with a slash if it is in the tree, and otherwise with "by-inode".
	Path       string  `json:"path"`
	PathBase64 []byte  `json:"path_base64,omitempty"` // only if Path is not UTF-8
	Inode      uint64  `json:"inode,omitempty"`
	State      State   `json:"state"`
	Reason     string  `json:"reason"`
	SavedAs    string  `json:"saved_as,omitempty"` // the name of a partial file, in its directory
	LostBytes  uint64  `json:"lost_bytes,omitempty"`
	Ranges     []Range `json:"lost_ranges,omitempty"` // they cover the lost bytes
}

// Range is a part of a file.
type Range struct {
	Offset uint64 `json:"offset"`
	Length uint64 `json:"length"`
}

// rangesMax bounds the ranges of one file. Without a shard and its parity, every other block may be lost.
const rangesMax = 16

// addRange takes ranges in ascending order. The last of rangesMax grows to cover all further ones.
func (l *Loss) addRange(r Range) {
	l.LostBytes += r.Length
	if n := len(l.Ranges); n == rangesMax || n > 0 && l.Ranges[n-1].Offset+l.Ranges[n-1].Length == r.Offset {
		l.Ranges[n-1].Length = r.Offset + r.Length - l.Ranges[n-1].Offset
		return
	}
	l.Ranges = append(l.Ranges, r)
}

func (l *Loss) addReason(reason string) {
	switch {
	case l.Reason == "":
		l.Reason = reason
	case !strings.Contains(l.Reason, reason):
		l.Reason += "; " + reason
	}
}

// tally collects a Report. It is safe for concurrent use.
type tally struct {
	mu        sync.Mutex
	report    Report
	reporter  flow.Reporter
	readBytes uint64
	whole     inodeSet // the files that report.Whole counts
}

func newTally(opt Options) *tally {
	return &tally{reporter: opt.Reporter, whole: inodeSet{}, report: Report{DryRun: opt.DryRun,
		Snapshots: []string{}, NotWhole: []Loss{}, Renamed: []Rename{}, Warnings: []string{}}}
}

func (t *tally) update(change func(*Report)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.report)
}

// warnf gives each warning once.
func (t *tally) warnf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	t.update(func(r *Report) {
		if !slices.Contains(r.Warnings, text) {
			r.Warnings = append(r.Warnings, text)
			t.reporter.Noticef("warning: %s", text)
		}
	})
}

func (t *tally) advance(bytes uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readBytes += bytes
	t.reporter.Advance(t.readBytes, 0)
}

func (t *tally) lose(l Loss) {
	l.PathBase64 = escape.BytesUnlessUTF8(l.Path)
	t.update(func(r *Report) { r.NotWhole = append(r.NotWhole, l) })
}

// noteRename lists a place if its name is not the original one.
func (t *tally) noteRename(at place, savedAs string) {
	if at.originalName() == at.name {
		return
	}
	change := Rename{Path: at.shown(), PathBase64: escape.BytesUnlessUTF8(at.shown()), SavedAs: savedAs}
	t.update(func(r *Report) { r.Renamed = append(r.Renamed, change) })
}

func (t *tally) finish(finished bool) *Report {
	t.report.Finished = finished
	slices.SortStableFunc(t.report.NotWhole, func(a, b Loss) int { return cmp.Compare(a.Path, b.Path) })
	slices.SortFunc(t.report.Renamed, func(a, b Rename) int { return cmp.Compare(a.Path, b.Path) })
	return &t.report
}
