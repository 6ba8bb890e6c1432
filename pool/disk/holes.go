package disk

import (
	"bytes"
	"context"

	"dfs/pool/slot"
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
	Next       int // the first slot that was never granted
}

// RepunchHoles punches a copy again if that would free space, as after rsync without --sparse.
// It calls pace after each step. It punches two kinds of ranges, under the lock that orders all writes:
//
//   - Slots that the table calls free, and that Punch has punched before.
//   - Blocks that read as zeros, so no byte changes: those that an intact slot lacks, the slots that were never
//     granted, and their part of the summary.
func (d *Disk) RepunchHoles(ctx context.Context, part slot.Part, l Listing, pace func(bytes int)) error {
	var size int64
	var filled bool
	err := d.withContents(ctx, part, func(c *copyFile) error {
		used, err := c.file().Used()
		if err == nil {
			size, err = c.file().Size()
		}
		filled = used > c.sparseBytes(l, size)
		return err
	})
	if err != nil || !filled {
		return err
	}
	for from := 0; from < slot.PerSegment && (from == 0 || slotOffset(part.Shard, from) < size); from += holeSlots {
		slots := slot.Range(from, from+holeSlots).Intersect(slotsAt(part.Shard, 0, size))
		err := d.withCopy(ctx, part, func(c *copyFile) error {
			c.syncing.Lock()
			defer c.syncing.Unlock()
			c.lock.Lock()
			defer c.lock.Unlock()
			return d.freeing(func() error { return c.repunchHoles(l, slots, from == 0) })
		})
		if err != nil {
			return err
		}
		pace(slots.Count() * int(imageBytes(part.Shard)))
	}
	return nil
}

// sparseBytes returns the most that a file of this size takes once its holes are punched. Only a record that lies wholly
// in one hole counts as freed. With any other, each scrub would try again, and on btrfs rewrite the copy. It needs lock.
func (c *copyFile) sparseBytes(l Listing, size int64) uint64 {
	record := c.recordBytes()
	end := roundUp(size, record)
	taken := end
	hole := func(from, to int64) { taken -= max(0, min(to, end)/record*record-roundUp(from, record)) }

	summary := c.readSummary()
	hole(summaryEnd(summary), summaryBytes)
	for from, to := range runs(l.Free.Intersect(c.punched)) {
		hole(c.offset(from), c.offset(to))
	}
	for _, info := range c.heldInfos(summary) {
		if !l.Held.Has(info.Slot) {
			continue
		}
		absent := slot.Range(0, c.part.Shard.SlotBlocks()).Minus(storedBlocks(c.part.Shard.Rows(info.Mask)))
		for from, to := range runs(absent) {
			hole(c.offset(info.Slot)+int64(from)*slot.BlockSize, c.offset(info.Slot)+int64(to)*slot.BlockSize)
		}
	}
	for n := range slot.Range(l.Next, slot.PerSegment).Minus(c.held).Minus(c.damaged).All() {
		if c.unsynced[n] == nil {
			hole(c.offset(n), c.offset(n+1))
		}
	}
	return uint64(taken + taken/extentFraction + 2*record)
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// summaryEnd returns the offset of the first block behind a summary's entries.
func summaryEnd(summary []byte) int64 {
	return roundUp(int64(len(bytes.TrimRight(summary, "\x00"))), slot.BlockSize)
}

// repunchHoles needs syncing and lock.
func (c *copyFile) repunchHoles(l Listing, slots slot.Set, withSummary bool) error {
	if err := c.load(); err != nil {
		return err
	}
	if err := c.disk.failure(); err != nil {
		return err
	}
	if withSummary {
		if err := c.repunchSummary(); err != nil {
			return err
		}
	}
	for from, to := range runs(l.Free.Intersect(c.punched)) {
		if !slots.Has(from) {
			continue
		}
		if err := c.punchAgain(c.offset(from), c.offset(to)); err != nil {
			return err
		}
	}
	s := c.disk.newBuffer()
	defer s.release()
	image := s.Buffer[:imageBytes(c.part.Shard)]
	for n := range slots.All() {
		var err error
		switch {
		case l.Held.Has(n) && c.held.Has(n):
			err = c.repunchHeld(s, n)
		case n >= l.Next && c.file().ReadAt(image, c.offset(n)) == nil:
			err = c.punchZeros(image, c.offset(n))
		}
		if err != nil {
			return err
		}
	}
	return c.syncLocked()
}

func (c *copyFile) repunchSummary() error {
	summary := make([]byte, summaryBytes)
	if c.file().ReadAt(summary, 0) != nil {
		return nil
	}
	end := summaryEnd(summary)
	if err := c.punchZeros(summary[end:], end); err != nil {
		return err
	}
	return c.separate(summary[:end], 0)
}

// repunchHeld leaves a damaged slot as it is.
func (c *copyFile) repunchHeld(s *buffer, n int) error {
	if s.read(c.file(), c.part, n, slot.Full) != nil {
		return nil
	}
	stored := storedBlocks(s.Rows())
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
	return c.punchAgain(off, off+int64(len(read)))
}

// punchAgain punches the whole records in a range. Punching a part of a record would only rewrite that record. But that
// is wanted where the record would otherwise keep its whole extent: see separate.
func (c *copyFile) punchAgain(from, to int64) error {
	if record := c.recordBytes(); !c.file().FreesWholeExtents() {
		from, to = roundUp(from, record), to/record*record
	}
	if from >= to {
		return nil
	}
	return c.punch(from, to-from)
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
