// Package standbyfeed is the contract between a lone voter's replica, which feeds a standby, and the part of the node
// that decides where standbys run.
package standbyfeed

import (
	"context"
	stderrors "errors"
	"io"
	"time"
)

// Link is one end of the two connections between a node and a standby.
type Link struct {
	Feed  io.ReadWriteCloser // the node calls the standby
	Fetch io.ReadWriteCloser // the standby calls the node
}

// Close ends the calls on both connections. The standby then ends.
func (l Link) Close() {
	_ = l.Feed.Close() // nothing is buffered
	_ = l.Fetch.Close()
}

// Source is the node's replica.
type Source interface {
	// Feed sends the committed log to the standby at the other end of the link, and closes the link. It returns nil when
	// a draft has become whole. When ctx ends, it first tries briefly to send what a whole standby lacks.
	Feed(ctx context.Context, link Link, opt Options) error
	// Expect replaces what the replica knows of the standbys, also of those that do not run.
	Expect(Expected)
	// Await returns when the applied changes up to an index may be acknowledged. The replica calls it itself, but
	// not for the leader's changes of the pool's table.
	Await(ctx context.Context, index uint64) error
	// Owed returns the index up to which changes may have been acknowledged. It is math.MaxUint64 while acknowledgements
	// do not wait.
	Owed() uint64
}

// Expected describes a node's standbys together.
type Expected struct {
	// LogFrom is the first entry to keep, within the bound for followers. math.MaxUint64 keeps nothing.
	LogFrom uint64
	// MayRepair says that a whole standby runs, or is about to. The repair of a damaged block waits for it.
	MayRepair bool
	// DueUntil ends the time in which acknowledgements wait for a whole standby. They do not wait for one that is far behind.
	DueUntil time.Time
}

// Options describes one run of a standby.
type Options struct {
	IsDraft  bool  // the directory is empty, and gets a copy of the store first
	LogBytes int64 // the room for the standby's log and its double-write area
	// SentMax is the highest index that this store can have sent to the standby's disk, or 0 if that is unknown.
	SentMax uint64
	// BeforeSending may be nil. It is called once the log is known to continue the standby. Its error ends the run.
	BeforeSending func() error
	// Report is called once the standby is known to follow the node's log, and then at least every few seconds while it
	// replies. It must not block.
	Report func(Progress)
}

// Progress says how far a standby has come.
type Progress struct {
	Synced uint64 // the last index of its log
	// Covered is Synced, or beyond: the entries in between change no file, and free nothing that a file has used.
	Covered   uint64
	Lacks     time.Time // when the oldest change that it lacks was made; zero if there is none
	Moved     time.Time // when it last made progress, or had nothing to do
	UsedBytes uint64    // of its disk
}

// ErrBehind means that the node's log cannot continue the standby.
var ErrBehind = stderrors.New("it is too far behind the store")

// AheadError means that the standby has an entry which the node's log lacks.
type AheadError struct {
	Written time.Time // the time of the standby's last entry
}

func (AheadError) Error() string { return "it has changes that the store lacks" }
