package disk

import (
	"context"
	"iter"
	"maps"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

const (
	// writeBehindBytes is the size of one write to the disk. A copy has at most twice as much in the disk's queue and in
	// dirty pages, which bounds the wait of the Raft log's sync on the same disk.
	writeBehindBytes = 1 << 20
	// punchRunsMax bounds the holes of one call, so that a busy hard disk does not seem to hang.
	punchRunsMax = 128
	// restMax bounds the time that a sync waits for further Puts.
	restMax = 100 * time.Millisecond
)

// Write writes one slot to an existing copy. The caller has verified the head's sums. Write refuses a punched slot
// with KindStale, and other bytes than the slot's with KindExist. image is a slot.Image's Buffer.
// Write overwrites the first block of image. After an error the caller must not reuse image.
func (d *Disk) Write(ctx context.Context, head slot.Head, image []byte) error {
	s := d.encode(head, image)
	return d.withContents(ctx, head.Part(), func(c *copyFile) error { return c.store(s) })
}

// encode puts the head into the first block of image.
func (d *Disk) encode(head slot.Head, image []byte) *buffer {
	for _, absent := range (^head.Mask).All() {
		head.Sums[absent] = 0
	}
	encodeHead(&head, image[:slot.BlockSize])
	return &buffer{slot.Image{Head: head, Buffer: image}, d}
}

func (c *copyFile) store(s *buffer) error {
	defer c.disk.endAllocation(c.part)
	if done, err := c.admit(s); done || err != nil {
		return err
	}
	return c.write(s)
}

// admit enforces that a slot is written once. It reports whether the copy has these bytes already.
func (c *copyFile) admit(s *buffer) (done bool, err error) {
	switch err := c.disk.failure(); {
	case err != nil:
		return false, err
	case c.punched.Has(s.Slot):
		return false, errors.New(errors.KindStale, "slot %v is free", s.Ref)
	case c.damaged.Has(s.Slot):
		return false, nil
	case !c.held.Has(s.Slot) && c.unsynced[s.Slot] == nil:
		return false, c.disk.allocate(c.part, uint64(1+s.Rows().Count())*slot.BlockSize)
	}
	old := c.disk.newBuffer()
	defer old.release()
	err = old.read(c.file(), c.part, s.Slot, slot.Full)
	if old.Head != (slot.Head{}) && old.Head != s.Head {
		return false, errors.New(errors.KindExist, "slot %v holds other bytes", s.Ref)
	}
	if err != nil {
		c.setState(slot.SetOf(s.Slot), stateUnknown)
	}
	return err == nil, nil
}

// storedBlocks returns the blocks of a slot with these rows that are no holes.
func storedBlocks(rows slot.Mask) slot.Set {
	stored := append(make([]int, 0, slot.Blocks), 0)
	for _, row := range rows.All() {
		stored = append(stored, 1+row)
	}
	return slot.SetOf(stored...)
}

// extents yields each run of the given blocks of the image, and its offset in the copy.
func (s *buffer) extents(blocks slot.Set) iter.Seq2[int64, []byte] {
	return func(yield func(int64, []byte) bool) {
		for from, to := range runs(blocks) {
			from, to = from*slot.BlockSize, to*slot.BlockSize
			if !yield(slotOffset(s.Shard, s.Slot)+int64(from), s.Buffer[from:to]) {
				return
			}
		}
	}
}

func (c *copyFile) write(s *buffer) error {
	for off, extent := range s.extents(storedBlocks(s.Rows())) {
		if err := c.writeAt(extent, off); err != nil {
			return err
		}
		c.dirtyBytes += len(extent)
	}
	return c.written(s)
}

// written records slots that now wait for a sync.
func (c *copyFile) written(slots ...*buffer) error {
	c.recordUse()
	for _, s := range slots {
		c.unsynced[s.Slot], c.damaged = new(s.Info), c.damaged.Minus(slot.SetOf(s.Slot))
	}
	if c.dirtyBytes < writeBehindBytes {
		return nil
	}
	c.dirtyBytes = 0
	return c.disk.fail(c.file().WriteBehind())
}

// Sync returns once the given written slots are durable. Concurrent calls share a sync, and writes go on meanwhile.
// KindStale means that a slot was deleted since its Write.
func (d *Disk) Sync(ctx context.Context, part slot.Part, slots slot.Set) error {
	return d.withCopy(ctx, part, func(c *copyFile) error {
		c.syncing.Lock()
		defer c.syncing.Unlock()
		c.lock.Lock()
		defer c.lock.Unlock()
		if err := c.load(); err != nil || slots.Minus(c.held) == "" {
			return err
		}
		if err := d.failure(); err != nil {
			return err
		}
		if err := c.syncBesideWrites(); err != nil || slots.Minus(c.held) == "" {
			return err
		}
		return errors.New(errors.KindStale, "slots of segment %v were deleted before their sync", part)
	})
}

// syncBesideWrites syncs the file. It needs syncing and lock, and releases lock meanwhile.
//
// A sync costs a hard disk several seeks. If slots have arrived during one, more will follow. The next sync then waits
// for as long as this one took, so that it covers more Puts, and the disk has time to write them.
func (c *copyFile) syncBesideWrites() error {
	if rest := time.Until(c.restEnd); rest > 0 {
		c.lock.Unlock()
		time.Sleep(rest)
		c.lock.Lock()
	}
	batch := maps.Clone(c.unsynced)
	c.dirtyBytes = 0
	c.lock.Unlock()
	began := time.Now()
	_ = c.disk.fail(c.file().Sync()) // synced returns the failure
	took := time.Since(began)
	c.lock.Lock()
	err := c.synced(batch)
	if len(c.unsynced) > 0 {
		c.restEnd = time.Now().Add(min(took, restMax))
	}
	return err
}

// syncLocked syncs the file. The caller holds lock, and no Sync is under way. Of two concurrent syncs, only one would
// see an error.
func (c *copyFile) syncLocked() error {
	if c.disk.failure() == nil {
		_ = c.disk.fail(c.file().Sync()) // synced returns the failure
	}
	return c.synced(c.unsynced)
}

// synced records the slots that a sync has covered, unless the disk has failed. It needs lock.
func (c *copyFile) synced(batch map[int]*slot.Info) error {
	if err := c.disk.failure(); err != nil {
		return err
	}
	var covered []int
	for n, info := range batch {
		if c.unsynced[n] == info {
			delete(c.unsynced, n)
			c.unwritten[n], covered = entry{*info, stateHeld}, append(covered, n)
		}
	}
	c.held = c.held.Union(slot.SetOf(covered...))
	if len(c.unwritten) >= unwrittenMax {
		c.writeSummary()
	}
	c.recordUse()
	return nil
}

// Punch frees the space of slots, and refuses later writes to them. free has all free slots of the segment. A punched
// slot that is not among them takes writes again, because dfs node recover can take the table back in time.
func (d *Disk) Punch(ctx context.Context, part slot.Part, free slot.Set) error {
	for {
		var done bool
		err := d.withCopy(ctx, part, func(c *copyFile) (err error) {
			c.syncing.Lock()
			defer c.syncing.Unlock()
			c.lock.Lock()
			defer c.lock.Unlock()
			if err = c.load(); err == nil && c.punched != free {
				err = d.freeing(func() error { return c.punchSome(free) })
			}
			done = c.punched == free
			return err
		})
		if err != nil || done {
			return err
		}
	}
}

func (c *copyFile) punchSome(free slot.Set) error {
	if err := c.disk.failure(); err != nil {
		return err
	}
	c.setState(c.punched.Minus(free), stateUnknown)
	slots, count := free.Minus(c.punched), 0
	// A punch covers the free neighbours again, or the records that they share with these slots would stay.
	for from, to := range runs(free) {
		if slots.Intersect(slot.Range(from, to)) == "" {
			continue
		}
		if err := c.punch(c.offset(from), c.offset(to)-c.offset(from)); err != nil {
			return err
		}
		if count++; count == punchRunsMax {
			slots = slots.Intersect(slot.Range(0, to))
			break
		}
	}
	if err := c.syncLocked(); err != nil {
		return err
	}
	c.setState(slots, statePunched)
	c.writeSummary()
	return nil
}
