package blockstore

import (
	"context"
	"time"
)

// View selects a version of the store: Live, or the log index at which a snapshot was created.
type View uint64

// Live is the view that records change.
const Live View = 0

// SnapshotsMax is the greatest number of snapshots that exist at one time.
const SnapshotsMax = 256

// Snapshot describes a read-only version of the whole store. It holds every record with a log index below its View.
type Snapshot struct {
	View       View
	Name       string
	Time       time.Time // on the proposer's clock
	UsedBlocks uint64    // blocks that are present in the snapshot
	NextInode  uint64    // every inode number in the snapshot is lower
	NextWriter WriterID  // every writer that has an orphan list in the snapshot is lower
}

// Change lists the blocks of one chunk that may differ between two views. Each bitmap has one bit for each block of the
// chunk, LSB first. No block is in both.
type Change struct {
	ChunkID
	Written []byte // present in the newer view
	Trimmed []byte // absent in the newer view
}

// SnapshotReader reads snapshots. Every call retries until ctx ends. A snapshot that does not exist gives KindStale.
type SnapshotReader interface {
	// Snapshots lists the snapshots, oldest first. The list reflects every creation and removal that returned before the
	// call began.
	Snapshots(ctx context.Context) ([]Snapshot, error)
	// At returns a Reader of one snapshot. The Reader raises every minIndex to the snapshot's index.
	At(v View) Reader
	// Changes returns one page of the changes from one snapshot to a newer one, in the order of chunks. With a from of 0,
	// the changes lead from an empty store. The first call passes a nil after, and each later call passes the previous
	// next. The last page has a nil next. A page may be empty.
	Changes(ctx context.Context, from, to View, after *ChunkID) (page []Change, next *ChunkID, err error)
}
