package disk

import (
	"context"
	"runtime"

	"dfs/internal/base/pagemem"
	"dfs/internal/pool/slot"
)

// runBytes returns the size of slot.PerRun consecutive slots in a copy of a shard.
func runBytes(shard slot.Shard) int64 { return slot.PerRun * imageBytes(shard) }

func imageAt(memory *pagemem.Mapping, shard slot.Shard, i int) []byte {
	return memory.Bytes[int64(i)*imageBytes(shard):][:imageBytes(shard)]
}

// WriteRun is Write for up to slot.PerRun slots of one part, whose images follow each other in memory. If they are
// as many, full and consecutive, they take one write. After an error any of them may be written.
func (d *Disk) WriteRun(ctx context.Context, heads []slot.Head, memory *pagemem.Mapping) error {
	slots := make([]*buffer, len(heads))
	for i, head := range heads {
		slots[i] = d.encode(head, imageAt(memory, head.Shard, i))
	}
	return d.withContents(ctx, heads[0].Part(), func(c *copyFile) error {
		defer runtime.KeepAlive(memory) // the caller may have left
		if c.takesWhole(slots) {
			return c.writeWhole(slots, memory.Bytes[:runBytes(c.part.Shard)])
		}
		for _, s := range slots {
			if err := c.store(s); err != nil {
				return err
			}
		}
		return nil
	})
}

// takesWhole reports whether the slots fill a run of the copy that has never been written.
func (c *copyFile) takesWhole(slots []*buffer) bool {
	for i, s := range slots {
		written := c.held.Has(s.Slot) || c.unsynced[s.Slot] != nil || c.damaged.Has(s.Slot)
		if written || s.Mask != slot.Full || s.Slot != slots[0].Slot+i {
			return false
		}
	}
	return len(slots) == slot.PerRun
}

func (c *copyFile) writeWhole(slots []*buffer, images []byte) error {
	defer c.disk.endAllocation(c.part)
	for _, s := range slots {
		if _, err := c.admit(s); err != nil {
			return err
		}
	}
	if err := c.writeAt(images, c.offset(slots[0].Slot)); err != nil {
		return err
	}
	c.dirtyBytes += len(images)
	return c.written(slots...)
}

// ReadRun reads the images of slot.PerRun slots from first on into memory, and returns their heads. It does not verify
// the blocks. It returns no heads if the caller should use Read instead:
//
//   - A slot is not full, or cannot be read. Read tells why, and counts the error.
//   - The run was read lately. Read puts it into the page cache for further readers.
//
// After an error the caller must not reuse memory.
func (d *Disk) ReadRun(ctx context.Context, part slot.Part, first int, memory *pagemem.Mapping) ([]slot.Head, error) {
	var heads []slot.Head
	err := d.withCopy(ctx, part, func(c *copyFile) error {
		defer runtime.KeepAlive(memory) // the caller may have left
		if c.noteRunRead(first) {
			heads = c.readRun(first, memory)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return heads, nil
}

// noteRunRead reports whether this is the first read of the run since the copy was opened.
func (c *copyFile) noteRunRead(first int) bool {
	c.disk.mu.Lock()
	defer c.disk.mu.Unlock()
	if c.runsRead.Has(first) {
		return false
	}
	c.runsRead = c.runsRead.Union(slot.SetOf(first))
	return true
}

func (c *copyFile) readRun(first int, memory *pagemem.Mapping) []slot.Head {
	f, err := c.fileForReading()
	if err != nil || f.ReadAt(memory.Bytes[:runBytes(c.part.Shard)], c.offset(first)) != nil {
		return nil
	}
	heads := make([]slot.Head, slot.PerRun)
	for i := range heads {
		heads[i], err = decodeHead(c.part, first+i, imageAt(memory, c.part.Shard, i))
		if err != nil || heads[i].Mask != slot.Full {
			return nil
		}
	}
	return heads
}
