package device

import (
	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/errors"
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
	from, ok := chunkmap.Successor(after)
	if !ok || max <= 0 {
		return nil, nil
	}
	page, err := d.chunks.ListVisible(blockstore.Live, from, chunkmap.LastID, max)
	if err != nil {
		return nil, err
	}
	return chunkmap.ChunkInfos(page), nil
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
	if !d.status.Incomplete.Load() {
		if err := d.commitIncomplete(); err != nil {
			return err
		}
	}
	if err := change(); err != nil {
		return d.status.Fail("catch-up", err)
	}
	if d.chunks.Changed() < putsPerCommit && !d.CheckpointWanted() {
		return nil
	}
	return d.commitIncomplete()
}

func checkChunk(c *blockstore.ChunkData) error {
	if c.Chunk > geom.ChunkMax {
		return errors.New(errors.KindInvalid, "device: there is no chunk %d", c.Chunk)
	}
	n := geom.ChunkBlocks(c.Chunk)
	if len(c.Lost) != 0 && len(c.Lost) != len(c.Present) {
		return errors.New(errors.KindInvalid, "device: chunk %d of vdisk %d comes with %d bytes of lost blocks", c.Chunk, c.VDisk, len(c.Lost))
	}
	if len(c.Present) != (n+7)/8 || len(c.Data) != geom.SlotsOf(c.Present).Count()*blockSize {
		return errors.New(errors.KindInvalid, "device: chunk %d of vdisk %d comes with %d bytes of presence and %d of data, which do not belong together",
			c.Chunk, c.VDisk, len(c.Present), len(c.Data))
	}
	return nil
}

// commitIncomplete makes it durable that the content is no longer whole, and everything applied or put so far, with the last
// indices of its chunks: by those a catch-up that goes on after a restart compares.
func (d *Device) commitIncomplete() error {
	if err := d.windows.WriteAll(); err != nil {
		return err
	}
	index, meta := d.Meta()
	d.status.Incomplete.Store(true)
	d.chunks.Freeze()
	return d.commit(chunkmap.State{Index: index, Meta: meta, DeviceID: d.status.DeviceID, Incomplete: true})
}

func (d *Device) putChunk(in *blockstore.ChunkData) error {
	if len(in.Data) == 0 && geom.SlotsOf(in.Lost).Empty() {
		return d.chunks.DropChunk(in.ChunkID)
	}
	newer, err := d.chunks.ForgetLastAbove(in.ChunkInfo)
	if newer { // the source is behind the one before: after a crash its content would pass for the newer
		err = d.commitIncomplete()
	}
	if err != nil {
		return err
	}
	return d.chunks.PutChunk(in)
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
	// Chunks that did not differ may have been applied just before the catch-up.
	if err := d.windows.WriteAll(); err != nil {
		return err
	}
	d.chunks.Freeze()
	if err := d.syncFiles("catch-up"); err != nil {
		return err
	}
	if err := d.windows.EmptyDouble(); err != nil {
		return d.status.Fail("catch-up", err)
	}
	if err := d.commit(chunkmap.State{Index: index, Meta: meta, DeviceID: d.status.DeviceID}); err != nil {
		return err
	}
	d.status.Applied.Store(index)
	d.status.Incomplete.Store(false)
	if d.status.Layered.Load() {
		d.chunks.ScheduleReclaim()
	}
	return nil
}

// Stacks is blockstore.StackDevice's. It also works on an incomplete device.
func (d *Device) Stacks(after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}
	defer d.leave()
	page, err := d.chunks.ListAfter(after, limit)
	return chunkmap.ChunkInfos(page), err
}

// ReadLayer is blockstore.StackDevice's. It returns the layers of one era as a single layer, so the result does
// not depend on what has been folded.
func (d *Device) ReadLayer(id blockstore.ChunkID, from blockstore.View) (blockstore.Layer, []BadBlock, error) {
	if id.Chunk > geom.ChunkMax {
		return blockstore.Layer{}, nil, errors.New(errors.KindInvalid, "device: there is no chunk %d", id.Chunk)
	}
	if err := d.enterComplete(); err != nil {
		return blockstore.Layer{}, nil, err
	}
	defer d.leave()
	return d.chunks.ReadLayer(id, from)
}

// CollectLayer is blockstore.StackDevice's. Like Peek, it verifies nothing and also works on an incomplete device.
func (d *Device) CollectLayer(id blockstore.ChunkID, n int, add func(block []byte)) (more bool, err error) {
	if err := d.enter(); err != nil {
		return false, err
	}
	defer d.leave()
	return d.chunks.PeekLayer(id, n, add)
}

// PutLayer is blockstore.StackDevice's. Its errors are those of PutChunk.
//
// A stack is written to new windows, so a crash leaves either the old stack or a part of the new one with last index 0.
func (d *Device) PutLayer(l blockstore.Layer) error {
	if err := d.checkLayer(&l); err != nil {
		return err
	}
	if l.Birth == 0 && l.Next == 0 {
		return d.PutChunk(l.ChunkData)
	}
	return d.catchUp(func() error {
		if err := d.allowLayers(); err != nil {
			return err
		}
		return d.chunks.PutLayer(&l)
	})
}

// checkLayer returns KindInvalid for a layer that is impossible or out of order.
func (d *Device) checkLayer(l *blockstore.Layer) error {
	if err := checkChunk(&l.ChunkData); err != nil {
		return err
	}
	invalid := errors.New(errors.KindInvalid, "device: layer %d of chunk %d of vdisk %d is impossible or out of order",
		l.Birth, l.Chunk, l.VDisk)
	if len(l.Holes) != 0 && len(l.Holes) != len(l.Present) || l.Birth < l.From || l.Next != 0 && l.Next <= l.Birth {
		return invalid
	}
	written, holes := geom.SlotsOf(l.Present).Or(geom.SlotsOf(l.Lost)), geom.SlotsOf(l.Holes)
	if !written.And(holes).Empty() || l.Next != 0 && written.Or(holes).Empty() || l.From == 0 && !holes.Empty() {
		return invalid
	}
	if l.From == 0 {
		return nil
	}
	if err := d.enter(); err != nil {
		return err
	}
	defer d.leave()
	e, found, err := d.chunks.Lookup(l.ChunkID)
	if err == nil && (!found || e.Last != 0 || e.Birth >= uint64(l.From) || !d.status.Incomplete.Load()) {
		return invalid
	}
	return err
}
