// Package slot defines the units of the pool: their sizes, their ids and their checksums.
//
// A piece is an aligned 256 KiB of a file. A slot holds one version of one piece, and is written once. A segment is a
// run of slots. Each of its copies is one file on a pool disk, and holds the slots whole, or one shard of each.
package slot

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math/bits"

	"dfs/internal/base/crc"
	"dfs/internal/vocab/blockio"
)

// The sizes of the units.
const (
	BlockSize   = blockio.BlockSize
	PieceBlocks = 64
	PieceBytes  = PieceBlocks * BlockSize
	Blocks      = 1 + PieceBlocks // of a full slot on a disk, with its head
	PerSegment  = 4096            // at most
	PerRun      = 4               // consecutive slots that are worth a seek, and that a disk moves in one request
)

// DiskID is the random id in a disk's label. 0 is no disk.
type DiskID uint64

// String returns the form that operators see and type.
func (d DiskID) String() string { return fmt.Sprintf("%016x", uint64(d)) }

// Timeline rises with each dfs node recover, which may reuse log indexes and counters. Its wire name is generation.
type Timeline uint32

// SegmentID has a Timeline in its upper half and a counter in its lower half. It is never reused, and 0 is none.
type SegmentID uint64

// Timeline returns the timeline in which the segment was created.
func (s SegmentID) Timeline() Timeline { return Timeline(s >> 32) }

// String returns the form in file names and logs.
func (s SegmentID) String() string { return fmt.Sprintf("%016x", uint64(s)) }

// Stamp names a log entry across recoveries. The id of a copy is the Stamp of the entry that created the copy.
type Stamp struct {
	Timeline Timeline
	Index    uint64
}

// Compare orders stamps by age, the oldest first.
func (s Stamp) Compare(other Stamp) int {
	return cmp.Or(cmp.Compare(s.Timeline, other.Timeline), cmp.Compare(s.Index, other.Index))
}

// Ref names a slot.
type Ref struct {
	Segment SegmentID
	Slot    int // below PerSegment
}

// String returns the form in messages.
func (r Ref) String() string { return fmt.Sprintf("%v/%d", r.Segment, r.Slot) }

// Owner is the piece to which a slot belongs for ever.
type Owner struct {
	Ino   uint64
	Piece uint64 // the file offset divided by PieceBytes
}

// Compare orders pieces by inode, and then by offset.
func (o Owner) Compare(other Owner) int {
	return cmp.Or(cmp.Compare(o.Ino, other.Ino), cmp.Compare(o.Piece, other.Piece))
}

// Mask has one bit for each block of a piece, LSB first.
type Mask uint64

// Full has all blocks of a piece.
const Full = ^Mask(0)

// Run returns the mask of the blocks [from, to).
func Run(from, to int) Mask { return Full << from &^ (Full << to) }

// Has reports whether the block is in the mask.
func (m Mask) Has(block int) bool { return m>>block&1 != 0 }

// Count returns the number of blocks.
func (m Mask) Count() int { return bits.OnesCount64(uint64(m)) }

// All yields each block's rank in the mask, and the block, in ascending order.
func (m Mask) All() iter.Seq2[int, int] {
	return func(yield func(rank, block int) bool) {
		for rank, rest := 0, uint64(m); rest != 0 && yield(rank, bits.TrailingZeros64(rest)); rest &= rest - 1 {
			rank++
		}
	}
}

// Info says what a slot holds.
type Info struct {
	Ref
	Owner
	Mask Mask
}

// Sum returns the checksum of one block of the piece. Its seed makes a misplaced block fail, and it is never 0, so a
// hole in a copy does not pass for data.
func (i Info) Sum(block int, data []byte) uint32 { return i.sum(new([32]byte), block, data) }

// sum uses seed as scratch space. Package crc32 makes that escape to the heap.
func (i Info) sum(seed *[32]byte, block int, data []byte) uint32 {
	for n, v := range [...]uint64{uint64(i.Segment), uint64(i.Slot), i.Ino, i.Piece*PieceBlocks + uint64(block)} {
		binary.LittleEndian.PutUint64(seed[8*n:], v)
	}
	return max(1, crc.Update(crc.Checksum(seed[:]), data))
}

// Data is some or all blocks of a slot. Blocks has one buffer of BlockSize bytes for each bit of Mask, in order.
type Data struct {
	Info
	Blocks [][]byte
}

// Sums returns the Sum of each block of the mask, by block number.
func (d Data) Sums() (sums [PieceBlocks]uint32) {
	seed := new([32]byte)
	for rank, block := range d.Mask.All() {
		sums[block] = d.sum(seed, block, d.Blocks[rank])
	}
	return sums
}
