package device

import (
	"math"
	"slices"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/internal/pagemem"
)

// putsPerCommit is after how many PutChunks (1 GiB at most) they are made durable, so that an interrupted
// catch-up goes on from there.
const putsPerCommit = 1024

// Chunks lists chunks with present blocks, in order, after `after` (nil: from the start), up to max.
// It works on an incomplete device too: a catch-up that goes on compares by it.
func (d *Device) Chunks(after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}
	defer d.leave()
	from, ok := successor(after)
	if !ok || max <= 0 {
		return nil, nil
	}
	page, err := d.listVisible(blockstore.Live, from, lastID, max)
	if err != nil {
		return nil, err
	}
	return chunkInfos(page), nil
}

// PutChunk replaces a chunk's content by another replica's. What is lost there is bad here, until it is repaired or written whole. From the first one on the device is
// incomplete, also after a restart, until ResetTo. Every 1024 they are made durable. After an
// error the device is dead, but for KindInvalid: c is impossible and nothing was done.
func (d *Device) PutChunk(c blockstore.ChunkData) error {
	if err := checkChunk(&c); err != nil {
		return err
	}
	return d.catchUp(func() error { return d.putChunk(&c) })
}

// catchUp makes one change of a catch-up.
func (d *Device) catchUp(change func() error) error {
	if err := d.enter(); err != nil {
		return err
	}
	defer d.leave()
	d.commitMu.Lock()
	defer d.commitMu.Unlock()
	if !d.incomplete.Load() {
		if err := d.commitIncomplete(); err != nil {
			return err
		}
	}
	if err := change(); err != nil {
		return d.fail("catch-up", err)
	}
	d.mapMu.Lock()
	many := len(d.delta.entries) >= putsPerCommit
	d.mapMu.Unlock()
	if !many && !d.CheckpointWanted() {
		return nil
	}
	return d.commitIncomplete()
}

func checkChunk(c *blockstore.ChunkData) error {
	if c.Chunk > chunkMax {
		return errors.New(errors.KindInvalid, "device: there is no chunk %d", c.Chunk)
	}
	n := chunkBlocks(c.Chunk)
	if len(c.Lost) != 0 && len(c.Lost) != len(c.Present) {
		return errors.New(errors.KindInvalid, "device: chunk %d of vdisk %d comes with %d bytes of lost blocks", c.Chunk, c.VDisk, len(c.Lost))
	}
	if len(c.Present) != (n+7)/8 || len(c.Data) != countBits(c.Present)*blockSize {
		return errors.New(errors.KindInvalid, "device: chunk %d of vdisk %d comes with %d bytes of presence and %d of data, which do not belong together",
			c.Chunk, c.VDisk, len(c.Present), len(c.Data))
	}
	return nil
}

// commitIncomplete makes it durable that the content is no longer whole, and everything applied or put so far, with the last
// indices of its chunks: by those a catch-up that goes on after a restart compares.
func (d *Device) commitIncomplete() error {
	if err := d.writeAll(); err != nil {
		return err
	}
	index, meta := d.Meta()
	d.incomplete.Store(true)
	d.freeze()
	return d.commit(mapState{index: index, meta: meta, deviceID: d.deviceID, incomplete: true})
}

func (d *Device) putChunk(in *blockstore.ChunkData) error {
	if len(in.Data) == 0 && countBits(in.Lost) == 0 {
		return d.dropChunk(in.ChunkID)
	}
	if err := d.forgetLastAbove(in.ChunkInfo); err != nil {
		return err
	}
	c, err := d.lockAhead(in.ChunkID, 0, largeBlocks)
	if err != nil {
		return err
	}
	defer d.unlock(c)
	if !c.entry.plain() {
		d.dropStack(c)
	}
	d.forgetLate(c)
	if err := d.fillTop(c, in); err != nil {
		return err
	}
	d.setEntry(c, in.LastIndex)
	return nil
}

// fillTop replaces the blocks of the top layer of c, which is locked and has nothing late.
func (d *Device) fillTop(c *chunk, in *blockstore.ChunkData) error {
	fresh, err := d.ensureWindow(c)
	if err != nil {
		return err
	}
	n, first := chunkBlocks(in.Chunk), chunkFirst(in.Chunk)
	d.suspects.forgetLayer(c.top())
	for i, data := 0, in.Data; i < n; i++ {
		switch {
		case hasBit(in.Present, i):
			c.setSum(i, blockSum(in.VDisk, first+uint64(i), data[:blockSize]))
			data = data[blockSize:]
		case len(in.Lost) > 0 && hasBit(in.Lost, i):
			c.setSum(i, sumLost)
		default:
			c.setSum(i, sumAbsent)
		}
	}
	if err := d.writeSums(c, 0, n); err != nil {
		return err
	}
	// What is lost keeps its bytes, for a replica whose checksum they fit.
	return d.putBlocks(c, in, !fresh && countBits(in.Lost) == 0)
}

// forgetLastAbove takes its last index from a chunk, durably, that is about to get older content: the source is behind the one before. After a crash that content
// would pass for the newer.
func (d *Device) forgetLastAbove(older blockstore.ChunkInfo) error {
	c, err := d.lockAhead(older.ChunkID, 0, 0)
	if err != nil {
		return err
	}
	newer := c.entry.exists() && c.entry.plain() && c.entry.last > older.LastIndex
	if newer {
		d.setEntry(c, 0)
	}
	d.unlock(c)
	if !newer {
		return nil
	}
	return d.commitIncomplete()
}

// putBlocks writes the present blocks of in, run by run, over what is there, and may punch the others.
func (d *Device) putBlocks(c *chunk, in *blockstore.ChunkData, punch bool) (err error) {
	blocks, n := slices.Collect(slices.Chunk(in.Data, blockSize)), chunkBlocks(in.Chunk)
	for slot, end := 0, 0; slot < n && err == nil; slot = end {
		present := hasBit(in.Present, slot)
		for end < n && hasBit(in.Present, end) == present {
			end++
		}
		if present {
			err, blocks = d.writeBlocks(c, slot, blocks[:end-slot]), blocks[end-slot:]
		} else if punch {
			err = d.punch(c, slot, end)
		}
	}
	return err
}

// ResetTo declares that the content is that of index (or newer, to be brought to one index by redo from
// there) and makes it durable with meta: a finished checkpoint. It ends a catch-up. After an error the device is dead.
func (d *Device) ResetTo(index uint64, meta []byte) error {
	if err := d.enter(); err != nil {
		return err
	}
	defer d.leave()
	d.commitMu.Lock()
	defer d.commitMu.Unlock()
	if err := d.writeAll(); err != nil { // chunks that did not differ may have been applied just before the catch-up
		return err
	}
	d.freeze()
	if err := d.syncFiles("catch-up"); err != nil {
		return err
	}
	if err := d.emptyDouble(); err != nil {
		return d.fail("catch-up", err)
	}
	if err := d.commit(mapState{index: index, meta: meta, deviceID: d.deviceID}); err != nil {
		return err
	}
	d.applied.Store(index)
	d.incomplete.Store(false)
	if d.layered.Load() {
		d.reclaimer.schedule()
	}
	return nil
}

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
	done, err = repairer{d}.repair(bad, data, present)
	if err != nil {
		return false, d.fail("repair", err)
	}
	if done {
		d.log.Warn("damaged block repaired from another replica", "vdisk", bad.VDisk, "block", bad.Block, "suspect", bad.Suspect)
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
	infos, err := d.listAfter(after, max(maxChunks, 1))
	if err != nil {
		return nil, nil, err
	}
	buf := pagemem.Make(largeBlocks * blockSize)
	for i := range infos {
		b, err := repairer{d}.scrubStack(infos[i].id, buf)
		if err != nil {
			return nil, nil, err
		}
		bad = append(bad, b...)
		next = &infos[i].id
	}
	if next != nil && next.VDisk == math.MaxUint64 && next.Chunk == chunkMax {
		next = nil
	}
	return bad, next, nil
}
