// Package blockio has the terms of a block read, for the network code below the layers. Packages wal and blockstore
// export them as aliases.
package blockio

// BlockSize is the size in bytes of a block of a virtual disk.
const BlockSize = 4096

// ReadBlocksMax bounds the blocks of one Read call over all its spans
// (256 blocks are 1 MiB).
const ReadBlocksMax = 1024

// Span is a run of whole blocks: Count blocks from Block on, in VDisk.
// Count > 0, Block+Count <= wal.BlocksMax.
type Span struct {
	VDisk uint64
	Block uint64
	Count uint64
}

// View selects a version of the store: blockstore.Live, or the log index at which a snapshot was created.
type View uint64

// ReadResult is what one span of a Read gave.
type ReadResult struct {
	// Data holds Count*4096 bytes; absent blocks are zeros.
	Data []byte
	// Present has bit i (LSB first) set where block i of the span is present.
	Present []byte
}
