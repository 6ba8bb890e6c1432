package disk

import (
	"bytes"
	"context"

	"dfs/internal/pool/slot"
)

const (
	// holeSlots is the work of one call, so that a busy hard disk does not seem to hang.
	holeSlots = 64
	// extentFraction of a copy may be the file system's own blocks.
	extentFraction = 256
)

// Listing is what a committed table says about a segment.
type Listing struct {
	Held, Free slot.Set
	Next       int    // the first slot that was never granted
	Blocks     uint64 // the most that the slots take
}

// RestoreHoles punches a copy again if it takes more space than its listing explains, as after rsync without --sparse.
// It calls pace after each step. It punches two kinds of ranges, under the lock that orders all writes:
//
//   - Slots that the table calls free, and that Punch has punched before.
//   - Blocks that read as zeros, so no byte changes: those that an intact slot lacks, the slots that were never
//     granted, and their part of the summary.
func (d *Disk) RestoreHoles(ctx context.Context, part slot.Part, l Listing, pace func(bytes int)) error {
	var size int64
	var used uint64
	err := d.withContents(ctx, part, func(c *copyFile) (err error) {
		if used, err = c.file().Used(); err == nil {
			size, err = c.file().Size()
		}
		return err
	})
	summaryBlocks := uint64(l.Next*entryBytes/slot.BlockSize + 1)
	if err != nil || used/slot.BlockSize <= l.Blocks+summaryBlocks+l.Blocks/extentFraction+1 {
		return err
	}
	for from := 0; from < slot.PerSegment && (from == 0 || slotOffset(part.Shard, from) < size); from += holeSlots {
		slots := slot.Range(from, from+holeSlots).Intersect(slotsAt(part.Shard, 0, size))
		err := d.withCopy(ctx, part, func(c *copyFile) error {
			c.syncing.Lock()
			defer c.syncing.Unlock()
			c.lock.Lock()
			defer c.lock.Unlock()
			return d.freeing(func() error { return c.restoreHoles(l, slots, from == 0) })
		})
		if err != nil {
			return err
		}
		pace(slots.Count() * int(imageBytes(part.Shard)))
	}
	return nil
}

// restoreHoles needs syncing and lock.
func (c *copyFile) restoreHoles(l Listing, slots slot.Set, withSummary bool) error {
	if err := c.load(); err != nil {
		return err
	}
	if err := c.disk.failure(); err != nil {
		return err
	}
	if withSummary {
		if err := c.restoreSummary(); err != nil {
			return err
		}
	}
	s := c.disk.newBuffer()
	defer s.release()
	image := s.Buffer[:imageBytes(c.part.Shard)]
	for n := range slots.All() {
		var err error
		switch {
		case l.Free.Has(n) && c.punched.Has(n):
			err = c.punch(c.offset(n), int64(len(image)))
		case l.Held.Has(n) && c.held.Has(n):
			err = c.restoreHeld(s, n)
		case n >= l.Next && c.file().ReadAt(image, c.offset(n)) == nil:
			err = c.punchZeros(image, c.offset(n))
		}
		if err != nil {
			return err
		}
	}
	return c.syncLocked()
}

func (c *copyFile) restoreSummary() error {
	summary := make([]byte, summaryBytes)
	if c.file().ReadAt(summary, 0) != nil {
		return nil
	}
	end := (len(bytes.TrimRight(summary, "\x00")) + slot.BlockSize - 1) / slot.BlockSize * slot.BlockSize
	if err := c.punchZeros(summary[end:], int64(end)); err != nil {
		return err
	}
	return c.separate(summary[:end], 0)
}

// restoreHeld leaves a damaged slot as it is.
func (c *copyFile) restoreHeld(s *buffer, n int) error {
	if s.read(c.file(), c.part, n, slot.Full) != nil {
		return nil
	}
	stored := s.storedBlocks()
	for off, extent := range s.extents(slot.Range(0, s.Shard.SlotBlocks()).Minus(stored)) {
		if err := c.punchZeros(extent, off); err != nil {
			return err
		}
	}
	for off, extent := range s.extents(stored) {
		if err := c.separate(extent, off); err != nil {
			return err
		}
	}
	return nil
}

// punchZeros punches a range that was just read, if it holds only zeros.
func (c *copyFile) punchZeros(read []byte, off int64) error {
	if len(read) == 0 || !isZeros(read) {
		return nil
	}
	return c.punch(off, int64(len(read)))
}

func isZeros(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

// separate writes back a range that was just read, if the range would otherwise keep the punched rest of its extent.
func (c *copyFile) separate(read []byte, off int64) error {
	if len(read) == 0 || !c.file().FreesWholeExtents() {
		return nil
	}
	defer c.disk.endAllocation(c.part)
	if err := c.disk.allocate(c.part, uint64(len(read))); err != nil {
		return err
	}
	return c.writeAt(read, off)
}
