package blockstore

import (
	"context"
	"time"

	"dfs/internal/vocab/blockio"
)

// View selects a version of the store: Live, or the log index at which a snapshot was created.
type View = blockio.View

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
	Trimmed []byte // present in the older view, and absent in the newer one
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
	// next. The last page has a nil next. A page may be empty. If to is Live, each page reflects at least the
	// records that were acknowledged before the call.
	Changes(ctx context.Context, from, to View, after *ChunkID) (page []Change, next *ChunkID, err error)
	// Diff is Changes for many pairs of views at once.
	Diff(ctx context.Context, q DiffQuery) (DiffPage, error)
}

// SnapshotReplica is the part of a Replica that serves snapshots.
type SnapshotReplica interface {
	// LocalAt returns a reader of this replica at a view. A snapshot that was removed gives KindStale, and one that this
	// replica has not applied yet gives KindNotReached.
	LocalAt(v View) LocalReader
	// ChangesLocal is SnapshotReader.Changes on this replica.
	ChangesLocal(ctx context.Context, from, to View, after *ChunkID) (page []Change, next *ChunkID, err error)
	// Diff is SnapshotReader.Diff on this replica.
	Diff(ctx context.Context, q DiffQuery) (DiffPage, error)
	// SettleHeld, on the leader, replaces State.Held with what the replicas measure now.
	SettleHeld(ctx context.Context) error
}
