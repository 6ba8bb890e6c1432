// Package cutplan describes the cut of a damaged Raft log (dfs node recover --cut-log) to the layers above raftstore.
package cutplan

import (
	"fmt"
	"time"

	"dfs/internal/base/manual"
)

// Guide names the section of the manual on cuts.
var Guide = manual.Place{Guide: "recovery.md", Section: "Cut a damaged log"}

// Damage is an error in the log, the term or the manifests of a node. A cut replaces all three.
type Damage struct{ Cause error }

// Error returns the cause's text.
func (d Damage) Error() string { return d.Cause.Error() }

// Unwrap returns the cause.
func (d Damage) Unwrap() error { return d.Cause }

// Plan is a cut that has changed nothing yet. It holds the data directory until Close.
type Plan interface {
	Summary() Summary
	// Commit makes the cut, and returns the id of the new cluster.
	Commit() (cluster string, err error)
	Close()
}

// Position is an entry of the log. Time is by its leader's clock, and zero if it is unknown.
type Position struct {
	Index, Term uint64
	Time        time.Time
}

// Summary says what a cut keeps and gives up.
type Summary struct {
	Node, Cluster string
	Address       string   // the node's
	Others        []string // the other members
	Aside         string   // the directory that gets the old log
	Snapshot      string   // the name of the one that the cut takes, if any

	Checkpoint uint64
	Kept       Position       // the last entry that stays
	Filled     map[string]int // by data directory, how many of the kept entries come from there
	Newest     Position       // the last entry that any given log shows; Term may be unknown
	Obstacle   error          // why the entry after Kept cannot stay; nil if nothing is lost
	IsEndLost  bool           // there may have been entries after Newest
	Loss       Loss
}

// LostEntries names the entries after Kept.
func (s Summary) LostEntries() string {
	if s.IsEndLost {
		return fmt.Sprintf("entries from %d on", s.Kept.Index+1)
	}
	return fmt.Sprintf("entries %d to %d", s.Kept.Index+1, s.Newest.Index)
}

// Loss describes the entries that a cut gives up, as far as they can be read.
type Loss struct {
	Writes           int
	Sessions         []string // the names of those that made the writes
	CatalogChanges   int
	CreatedSnapshots []string
	RemovedSnapshots []string // they come back, and may show later data
}

// Quorum says whether a cluster can do without one member.
type Quorum struct {
	Needed    int // a majority of the voters
	Others    int // the voters beside that member
	Answering int // of Others
}
