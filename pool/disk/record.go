package disk

import (
	stderrors "errors"
	"maps"
	"slices"
	"syscall"

	"dfs/pool/slot"
)

// recordBytesMax is the largest record of ZFS.
const recordBytesMax = 16 << 20

// recordBytes returns the unit in which the file system takes and frees space.
func (c *copyFile) recordBytes() int64 {
	return min(max(c.file().RecordBytes(), slot.BlockSize), recordBytesMax)
}

// writeAt needs lock.
func (c *copyFile) writeAt(p []byte, off int64) error {
	return c.change(off, int64(len(p)), func() error { return c.file().WriteAt(p, off) })
}

// punch needs lock.
func (c *copyFile) punch(off, n int64) error {
	return c.change(off, n, func() error { return c.file().Punch(off, n) })
}

// change changes a range of the file. To change a part of a record, the file system reads the rest, and fails if that
// is rotten. Such an error is damage of this copy, and no failure of the disk:
//
//  1. Probe the device, so that an outage does not pass for rot.
//  2. Replace the records at both ends of the range, if they are unreadable. Writing a whole record reads nothing.
//  3. Try again.
func (c *copyFile) change(off, n int64, do func() error) error {
	err := do()
	mayBeRot := stderrors.Is(err, syscall.EIO) || stderrors.Is(err, syscall.EBADE) // the latter is ZFS's ECKSUM
	if !mayBeRot || c.disk.probe() != nil {
		return c.disk.checkWrite(err)
	}
	size := c.recordBytes()
	foundRot := false
	for _, record := range slices.Compact([]int64{off / size, (off + n - 1) / size}) {
		remains, intact := c.readRemains(record*size, size)
		if intact {
			continue
		}
		if err := c.file().WriteAt(remains, record*size); err != nil {
			return c.disk.checkWrite(err)
		}
		touched := slotsAt(c.part.Shard, record*size, size)
		c.verify(touched)
		unsynced := slot.SetOf(slices.Collect(maps.Keys(c.unsynced))...)
		c.setState(touched.Intersect(unsynced), stateUnknown) // or their sync would acknowledge zeros
		foundRot = true
	}
	if foundRot {
		err = do()
	}
	return c.disk.checkWrite(err)
}

// readRemains reads a range of the file, with zeros for each unreadable block.
func (c *copyFile) readRemains(off, n int64) (remains []byte, intact bool) {
	remains, intact = make([]byte, n), true
	for block := range slices.Chunk(remains, slot.BlockSize) {
		if c.file().ReadAt(block, off) != nil {
			clear(block)
			intact = false
		}
		off += slot.BlockSize
	}
	return remains, intact
}

// slotsAt returns the slots that overlap a range of a copy.
func slotsAt(shard slot.Shard, off, n int64) slot.Set {
	if off+n <= summaryBytes {
		return ""
	}
	first := max(0, off-summaryBytes) / imageBytes(shard)
	last := (off + n - 1 - summaryBytes) / imageBytes(shard)
	return slot.Range(int(first), min(int(last)+1, slot.PerSegment))
}
