package disk

import (
	"context"
	"runtime"

	"dfs/internal/base/pagemem"
	"dfs/pool/slot"
)

// runBytes returns the size of slot.PerRun consecutive slots in a copy of a shard.
func runBytes(shard slot.Shard) int64 { return slot.PerRun * imageBytes(shard) }

func imageAt(memory *pagemem.Mapping, shard slot.Shard, i int) []byte {
	return memory.Bytes[int64(i)*imageBytes(shard):][:imageBytes(shard)]
}

// WriteRun is Write for up to slot.PerRun slots of one part, whose images follow each other in memory. If they are
// as many, consecutive and mostly full, they take one write. After an error any of them may be written.
func (d *Disk) WriteRun(ctx context.Context, heads []slot.Head, memory *pagemem.Mapping) error {
	slots := make([]*buffer, len(heads))
	for i, head := range heads {
		slots[i] = d.encode(head, imageAt(memory, head.Shard, i))
	}
	return d.withContents(ctx, heads[0].Part(), func(c *copyFile) error {
		defer runtime.KeepAlive(memory) // the caller may have left
		if gaps := gapsOf(slots); c.isNewRun(slots) && c.bridges(gaps) {
			return c.writeWhole(slots, memory.Bytes[:runBytes(c.part.Shard)], gaps)
		}
		for _, s := range slots {
			if err := c.store(s); err != nil {
				return err
			}
		}
		return nil
	})
}

// isNewRun reports whether the slots are a run of the copy that has never been written.
func (c *copyFile) isNewRun(slots []*buffer) bool {
	for i, s := range slots {
		written := c.held.Has(s.Slot) || c.unsynced[s.Slot] != nil || c.damaged.Has(s.Slot)
		if written || s.Slot != slots[0].Slot+i {
			return false
		}
	}
	return len(slots) == slot.PerRun
}

// gap is a range of a slot's image that has no rows.
type gap struct {
	off   int64 // in the copy
	bytes []byte
}

func gapsOf(slots []*buffer) (gaps []gap) {
	for _, s := range slots {
		absent := slot.Range(0, s.Shard.SlotBlocks()).Minus(storedBlocks(s.Rows()))
		for off, bytes := range s.extents(absent) {
			gaps = append(gaps, gap{off, bytes})
		}
	}
	return gaps
}

// bridges reports whether it is cheaper to write the gaps of a run and punch them than to write around them. Four photos
// of 200 KiB then cost a hard disk one request instead of four. The file system must free exactly what is punched.
func (c *copyFile) bridges(gaps []gap) bool {
	if len(gaps) == 0 {
		return true
	}
	var gapBytes int64
	for _, g := range gaps {
		gapBytes += int64(len(g.bytes))
	}
	mostlyFull := len(gaps) <= slot.PerRun && gapBytes <= runBytes(c.part.Shard)/3
	return mostlyFull && c.recordBytes() == slot.BlockSize && !c.file().FreesWholeExtents()
}

// writeWhole writes a run with one request. If a crash leaves zeros in the gaps, RepunchHoles punches them.
func (c *copyFile) writeWhole(slots []*buffer, images []byte, gaps []gap) error {
	defer c.disk.endAllocation(c.part)
	for _, s := range slots {
		if _, err := c.admit(s); err != nil {
			return err
		}
	}
	for _, g := range gaps {
		clear(g.bytes) // the memory has held other slots
	}
	if err := c.writeAt(images, c.offset(slots[0].Slot)); err != nil {
		return err
	}
	for _, g := range gaps {
		if err := c.punch(g.off, int64(len(g.bytes))); err != nil {
			return err
		}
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
