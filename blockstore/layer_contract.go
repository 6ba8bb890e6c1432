package blockstore

import "dfs/wal"

// SnapshotDevice is the part of a Device that keeps snapshots. It stores a chunk as a stack of layers, and redirects the first
// write after a snapshot to a new layer.
type SnapshotDevice interface {
	// SetSnapshots declares the snapshots that exist as of a log index, oldest first. The goroutine that applies calls
	// it at these points:
	//
	//   - after the device is opened, with the checkpoint's state;
	//   - at each entry that creates or deletes a snapshot, before Advance, and also among the calls of Follow;
	//   - in a catch-up, with the goal's state, before the first Follow and before ResetTo.
	//
	// A device that has ever had a snapshot refuses Apply and Follow before the first call. The first snapshot raises
	// the format version of the device. After an error other than KindInvalid the device is dead.
	SetSnapshots(index uint64, views []View) error
	// SnapshotUsage counts from memory, without a walk of the map. It is safe beside every other call, and exact between
	// two Applies.
	SnapshotUsage() SnapshotUsage
	// Reclaim does a bounded part of the work that frees the blocks of deleted snapshots, and is cheap if there is no
	// work. It may run beside every other call. If more is false, it is done or waits for a checkpoint, in which case
	// CheckpointWanted is true. A checkpoint must then be made even if no entry was applied since the last one.
	// After an error other than KindUnavailable the device is dead.
	Reclaim() (more bool, err error)
}

// SnapshotUsage counts the blocks that a device stores and the live view does not contain.
//
// Held, Exclusive and Runs depend on the log alone: they are equal on all readable replicas at one applied index,
// whatever each has reclaimed.
type SnapshotUsage struct {
	Held        uint64          // blocks that at least one snapshot contains
	Exclusive   map[View]uint64 // of Held, the blocks that only this snapshot contains; no entry means 0
	Unreclaimed uint64          // blocks that no view contains and that still take space on this replica
	// Runs divides Held by the oldest and the newest snapshot that contain a block. Those in between contain it too.
	Runs map[[2]View]uint64
}

// ViewReader reads one view of a device. Its methods are those of Device. All but Peek return KindStale if the view is
// not among the device's snapshots at the time of the read.
type ViewReader interface {
	Read(span wal.Span, dst, present []byte) (bad []BadBlock, err error)
	Peek(a wal.Addr, dst []byte) (present bool, err error)
	Presence(span wal.Span, present []byte) error
	SkipAbsent(vdisk, block uint64) (uint64, error)
}

// ViewDevice is the part of a Device that serves reads of snapshots.
type ViewDevice interface {
	// At returns a reader of a snapshot, or of the live view.
	At(v View) ViewReader
	// Changes is SnapshotReader.Changes from the local map. A page covers at most limit chunks, changed or not.
	// KindStale if from or to does not exist; KindInvalid unless from < to or to is Live.
	Changes(from, to View, after *ChunkID, limit int) (page []Change, next *ChunkID, err error)
	// Diff is SnapshotReader.Diff from the local map. A page ends after limit chunks or limit changes.
	Diff(q DiffQuery, limit int) (DiffPage, error)
}

// Layer is one part of a chunk's stack: the changes between two views. The layers of a chunk depend only on the log
// and on the set of snapshots. So two replicas with the same snapshots and the same last index of a chunk return equal
// layers, and can be compared by them.
type Layer struct {
	// ChunkData has the blocks that were written. LastIndex is that of the whole stack at the time of the read.
	ChunkData
	Holes []byte // bitmap of the blocks of lower layers that were trimmed; nil if there are none
	From  View   // the argument of ReadLayer: 0 for the first layer, else the Next of the layer below
	Birth View   // the newest snapshot that is older than the changes, or 0
	Next  View   // the oldest snapshot that contains the changes; 0 if this is the last layer
}

// StackDevice is the part of a Device that lists and copies chunks with all their layers. Equal last indexes imply equal content
// in every view that both replicas have.
type StackDevice interface {
	// Stacks is Device.Chunks, but includes chunks that only snapshots contain. It may also list a chunk that no view
	// contains, until that is reclaimed. Such a chunk reads as a single empty layer.
	Stacks(after *ChunkID, limit int) ([]ChunkInfo, error)
	// ReadLayer returns the lowest layer with changes after snapshot from, or the first layer if from is 0. Bad blocks
	// are left out of Present and listed. KindStale if from has been deleted: start again at 0.
	ReadLayer(id ChunkID, from View) (Layer, []BadBlock, error)
	// CollectLayer calls add for the unverified blocks of a chunk's n-th stored layer, also during a catch-up. It reports
	// whether there is a further layer.
	CollectLayer(id ChunkID, n int, add func(block []byte)) (more bool, err error)
	// PutLayer is Device.PutChunk for the layers of one chunk, in the order of ReadLayer. The first layer replaces the
	// whole stack. The chunk's last index is 0 until the last layer is put. Layers of different chunks may alternate.
	//
	// The layers lack the snapshots that the source had deleted. So the copy must not be read before it has applied
	// the index that the source had applied, even if LastIndex is lower, and even after a restart.
	PutLayer(l Layer) error
}
