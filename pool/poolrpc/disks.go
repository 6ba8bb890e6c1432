package poolrpc

import (
	"context"

	"dfs/internal/base/pagemem"
	"dfs/pool"
	"dfs/pool/slot"
)

// Slot is some or all rows of one shard of a slot, with their checksums. It is valid only during the call that receives
// it. Its buffer is page-aligned.
type Slot struct {
	slot.Image
	Batch slot.Set // in the first read of a request for several slots: those that it wants most of
	// MayBlock lets a read run on the caller's goroutine. If the disk hangs, that read outlasts its context.
	MayBlock bool
}

// NewSlot returns an empty slot with a buffer that fits any shard.
func NewSlot() *Slot { return slotAt(pagemem.Make(slot.Blocks * slot.BlockSize)) }

func slotAt(buffer []byte) *Slot { return &Slot{Buffer: buffer} }

// Data returns the blocks of a whole slot's mask. They share the buffer.
func (s *Slot) Data() slot.Data { return slot.Data{Info: s.Info, Blocks: rowsAt(s.Mask, s.Row)} }

// Supply is what a copy sends of a slot.
type Supply struct {
	Rows    slot.Mask
	HasHead bool // otherwise only the Slot's Ref and Shard count
}

// Disks are a node's pool disks. They are safe for concurrent use, and each method returns when ctx ends, except as
// Slot.MayBlock says. A Slot is not reused after an error, so a hanging system call may keep its buffer.
// storage.Service, below node, implements it.
type Disks interface {
	RunDisks
	// Copies waits for a table that is as new as index, and returns the copies of the part's segment in that table.
	Copies(ctx context.Context, part slot.Part, index uint64) ([]pool.Location, error)
	// Write stores a verified slot. It changes only the scratch space of s.
	Write(ctx context.Context, disk slot.DiskID, s *Slot) error
	// Sync makes written slots durable. It fails if the disk has lost one of them since its Write.
	Sync(ctx context.Context, disk slot.DiskID, part slot.Part, slots slot.Set) error
	// Read reduces s.Mask to the blocks that slot s.Ref has in a whole copy, and fills in the rest of s. It need not
	// verify the blocks. KindStale means that the slot is free, KindNotExist that the disk lacks it, and KindCorrupt
	// that it is damaged.
	Read(ctx context.Context, disk slot.DiskID, s *Slot, background bool) error
	// ReadRows reads the wanted rows of s.Ref in s.Shard, and the whole head. It leaves out what is unreadable, and need
	// not verify the rows. Its errors are those of Read.
	ReadRows(ctx context.Context, disk slot.DiskID, s *Slot, want slot.Mask, background bool) (Supply, error)
	// Summary lists a copy's slots in order. KindNotExist means that the disk lacks the copy.
	Summary(ctx context.Context, disk slot.DiskID, part slot.Part) ([]slot.Info, error)
	// Damaged passes on a reader's claim, and returns at once.
	Damaged(disk slot.DiskID, part slot.Part, n int)
}
