package poolrpc

import (
	"context"

	"dfs/internal/base/pagemem"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
)

// Slot is some or all blocks of a slot, with their checksums. It is valid only during the call that receives it.
type Slot struct {
	slot.Info
	Sums   [slot.PieceBlocks]uint32 // by block number
	Buffer []byte                   // page-aligned: one block of scratch space for the disk, then all blocks of the piece
	Batch  slot.Set                 // in the first Read of a request for several slots: those that it wants most of
}

// NewSlot returns an empty slot with a buffer.
func NewSlot() *Slot { return &Slot{Buffer: pagemem.Make(slot.Blocks * slot.BlockSize)} }

// Block returns the place of a block in the buffer.
func (s *Slot) Block(block int) []byte { return s.Buffer[(1+block)*slot.BlockSize:][:slot.BlockSize] }

// Data returns the blocks of the mask. They share the buffer.
func (s *Slot) Data() slot.Data {
	d := slot.Data{Info: s.Info, Blocks: make([][]byte, s.Mask.Count())}
	for rank, block := range s.Mask.All() {
		d.Blocks[rank] = s.Block(block)
	}
	return d
}

// Disks are a node's pool disks. They are safe for concurrent use, and each method returns when ctx ends. A Slot is not
// reused after an error, so a hanging system call may keep its buffer.
type Disks interface {
	RunDisks
	// Copies waits for a table that is as new as index, and returns the segment's copies in that table.
	Copies(ctx context.Context, segment slot.SegmentID, index uint64) ([]pool.Location, error)
	// Write stores a verified slot. It changes only the scratch space of s.
	Write(ctx context.Context, disk slot.DiskID, s *Slot) error
	// Sync makes written slots durable. It fails if the disk has lost one of them since its Write.
	Sync(ctx context.Context, disk slot.DiskID, segment slot.SegmentID, slots slot.Set) error
	// Read reduces s.Mask to the blocks that slot s.Ref has, and fills in the rest of s. It need not verify the blocks.
	// KindStale means that the slot is free, KindNotExist that the disk lacks it, and KindCorrupt that it is damaged.
	Read(ctx context.Context, disk slot.DiskID, s *Slot, background bool) error
	// Summary lists a copy's slots in order. KindNotExist means that the disk lacks the copy.
	Summary(ctx context.Context, disk slot.DiskID, segment slot.SegmentID) ([]slot.Info, error)
	// Damaged passes on a reader's claim, and returns at once.
	Damaged(disk slot.DiskID, ref slot.Ref)
}
