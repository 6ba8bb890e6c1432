// Package correction has the types in which a repair tells package layout what it knows about a damaged structure, and
// gets the changes back.
package correction

import (
	"bytes"
	"math/bits"
	"sort"
)

// Block is a whole block as it is stored. Any of its bytes may be wrong.
type Block []byte

// Inode has the methods of a layout.Inode that check or correct blocks which may be damaged.
type Inode interface {
	// Recognize reads the header of a damaged inode, and decides its type. Ino stays as the block has it. It returns false
	// if the block is too damaged for Correct.
	Recognize(block Block, hints Hints) bool
	// Correct makes the inode a valid one that keeps all that is readable of a damaged block and its vdisk. The link count
	// and ".." may need a further check. KindCorrupt if Recognize fails, or an error of disk.Read.
	Correct(block Block, hints Hints, disk VDisk) (Changes, error)
	// UnknownFormat takes an inode's block that was refused as too new. It reports whether the block has an unknown flag
	// or version, and whether it also uses bytes that this format reserves.
	UnknownFormat(block Block) (isUnknown, usesReserved bool)
	// IsNewerDirBlock reports whether a block belongs to this directory, and has an unknown version.
	IsNewerDirBlock(block Block) bool
	// DecodeInPlace is layout.DecodeInode without its allocations, so the inode keeps references to the block.
	DecodeInPlace(ino uint64, block Block) error
	// CheckDirBlock checks what one block of this directory shows by itself: its header, the form of its entries, and
	// their counts. KindForeign, KindTooNew, KindCorrupt.
	CheckDirBlock(block Block) error
}

// Hints are what other structures say about an inode. They decide where its own fields disagree.
type Hints struct {
	Ino      uint64
	Type     uint32 // the S_IFMT bits in its directory entries; 0: no entry is known
	Unlinked bool   // it has no name, and an orphan list has it
}

// VDisk is what the store has of an inode besides the inode's block.
type VDisk struct {
	Present Runs
	// Pooled counts the blocks in the map's sound pointers. PooledEnd is the block after the last of them.
	Pooled, PooledEnd uint64
	// Read returns zeros for a block that is absent or has no good copy.
	Read func(block uint64) ([]byte, error)
}

// Changes make a vdisk fit its corrected inode.
type Changes struct {
	Put  map[uint64][]byte // blocks of a directory
	Free Runs              // all are present
}

// Run is the blocks [First, End).
type Run struct{ First, End uint64 }

// Runs is a set of blocks, in ascending order.
type Runs []Run

// Add adds a block that is above all others.
func (r *Runs) Add(block uint64) {
	if last := len(*r) - 1; last >= 0 && (*r)[last].End == block {
		(*r)[last].End++
		return
	}
	*r = append(*r, Run{block, block + 1})
}

// Within returns the part of the set in [first, end).
func (r Runs) Within(first, end uint64) (part Runs) {
	for i := sort.Search(len(r), func(i int) bool { return r[i].End > first }); i < len(r) && r[i].First < end; i++ {
		part = append(part, Run{max(first, r[i].First), min(end, r[i].End)})
	}
	return part
}

// Has reports whether the block is in the set.
func (r Runs) Has(block uint64) bool { return r.Within(block, block+1) != nil }

// Count returns the number of blocks.
func (r Runs) Count() (blocks uint64) {
	for _, run := range r {
		blocks += run.End - run.First
	}
	return blocks
}

// End returns the block after the last one, or 0.
func (r Runs) End() uint64 {
	if len(r) == 0 {
		return 0
	}
	return r[len(r)-1].End
}

// All yields the blocks in ascending order.
func (r Runs) All(yield func(uint64) bool) {
	for _, run := range r {
		for block := run.First; block < run.End; block++ {
			if !yield(block) {
				return
			}
		}
	}
}

// OneBitApart reports whether a single flipped bit turns a into b.
func OneBitApart(a, b uint64) bool { return bits.OnesCount64(a^b) == 1 }

// FlipUntil flips one bit of b after the other, and keeps the first flip after which fits holds. If there is none, it
// returns false and leaves b as it was.
func FlipUntil(b []byte, fits func() bool) bool {
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		if fits() {
			return true
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	return false
}

// TargetLength returns the likely length of a link's target, which is padded with zeros. A stored target may itself end
// with NULs, so a size that covers the target stays, unless one flipped bit explains it.
func TargetLength(size uint64, padded []byte) uint64 {
	used := uint64(len(bytes.TrimRight(padded, "\x00")))
	if covers := used > 0 && size >= used && size <= uint64(len(padded)); covers && !OneBitApart(size, used) {
		return size
	}
	return used
}
