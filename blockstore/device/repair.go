package device

import (
	"math"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/errors"
)

// Repair puts another replica's content (data, or absent if !present) in the place of a bad block, if the block is still bad and its chunk did
// not change since bad was found, or data fits its checksum. done tells whether it did. The device is dead
// after an error other than KindInvalid.
func (d *Device) Repair(bad BadBlock, data []byte, present bool) (done bool, err error) {
	if present && len(data) != blockSize {
		return false, errors.New(errors.KindInvalid, "device: a repair with %d bytes", len(data))
	}
	if err := d.enterComplete(); err != nil {
		return false, err
	}
	defer d.leave()
	done, err = d.chunks.Repair(bad, data, present)
	if err != nil {
		return false, d.status.Fail("repair", err)
	}
	if done {
		d.status.Log.Warn("damaged block repaired from another replica", "vdisk", bad.VDisk, "block", bad.Block, "suspect", bad.Suspect)
	}
	return done, nil
}

// Sync is blockstore.Device's.
func (d *Device) Sync() error {
	if err := d.enter(); err != nil {
		return err
	}
	defer d.leave()
	d.commitMu.Lock()
	defer d.commitMu.Unlock()
	return d.syncFiles("repair")
}

// ScrubNext reads the next chunks after `after` (nil: from the start), at most maxChunks, from the disk itself, and
// returns their bad blocks and where to go on (nil at the end). It covers all views.
func (d *Device) ScrubNext(after *blockstore.ChunkID, maxChunks int) (bad []BadBlock, next *blockstore.ChunkID, err error) {
	if err := d.enterComplete(); err != nil {
		return nil, nil, err
	}
	defer d.leave()
	infos, err := d.chunks.ListAfter(after, max(maxChunks, 1))
	if err != nil {
		return nil, nil, err
	}
	for i := range infos {
		b, err := d.chunks.ScrubStack(infos[i].ID)
		if err != nil {
			return nil, nil, err
		}
		bad = append(bad, b...)
		next = &infos[i].ID
	}
	if next != nil && next.VDisk == math.MaxUint64 && next.Chunk == geom.ChunkMax {
		next = nil
	}
	return bad, next, nil
}

// Suspects returns up to max blocks that redo found damaged since the device was opened and that
// were not repaired, rewritten or trimmed since. Those of earlier processes are found by reads and by the scrubber.
func (d *Device) Suspects(max int) ([]BadBlock, error) {
	if err := d.enterComplete(); err != nil {
		return nil, err
	}
	defer d.leave()
	return d.chunks.Suspects(max)
}

// Fits tells whether data is what a damaged block held when its checksum was made: that is as good a judgement as the check of a read. Of a
// block that was changed in part after it had rotted, the sum that it ought to have is known while the device is open.
func (d *Device) Fits(bad BadBlock, data []byte) bool { return d.windows.Suspects.Fits(bad, data) }
