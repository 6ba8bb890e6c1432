package disk

import (
	"context"

	"dfs/pool/slot"
)

// Unpunched is what Punch would erase of a copy.
type Unpunched struct {
	Slots slot.Set
	Bytes uint64 // of the intact slots; the file system may free more or less
}

// PreparePunch is Punch, except that it erases nothing: it only lets the punched slots that are not free take writes.
func (d *Disk) PreparePunch(ctx context.Context, part slot.Part, free slot.Set) (Unpunched, error) {
	var left Unpunched
	err := d.withContents(ctx, part, func(c *copyFile) error {
		if inUse := c.punched.Minus(free); inUse != "" {
			c.setState(inUse, stateUnknown)
			c.writeSummary()
		}
		left.Slots = free.Minus(c.punched)
		left.Bytes = c.bytesOf(left.Slots)
		return nil
	})
	if err != nil {
		return Unpunched{}, err
	}
	return left, nil
}

// bytesOf needs lock.
func (c *copyFile) bytesOf(slots slot.Set) (bytes uint64) {
	if slots.Intersect(c.held) == "" {
		return 0
	}
	for _, info := range c.heldInfos(c.readSummary()) {
		if slots.Has(info.Slot) {
			bytes += uint64(1+c.part.Shard.Rows(info.Mask).Count()) * slot.BlockSize
		}
	}
	c.disk.mu.Lock()
	defer c.disk.mu.Unlock()
	return min(bytes, c.disk.copies[c.part].usedBytes) // the file system may compress
}

// CopyBytes returns the space that a copy takes. It fails with KindNotExist if the disk has no such copy.
func (d *Disk) CopyBytes(ctx context.Context, part slot.Part) (uint64, error) {
	var bytes uint64
	err := d.run(ctx, func() (err error) {
		id, _ := d.CopyID(part)
		bytes, err = d.dir.Used(copyName(part, id))
		return d.checkWrite(err)
	})
	if err != nil {
		return 0, err
	}
	return bytes, nil
}
