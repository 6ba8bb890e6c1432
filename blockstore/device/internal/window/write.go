package window

import (
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/crc"
	"dfs/internal/base/pagemem"
	"dfs/wal"
)

var zeroBlock [blockSize]byte

var zeroSum = crc.Checksum(zeroBlock[:])

// batch is the scratch of write: the new content of the slots of one chunk.
type batch struct {
	data  [geom.LargeBlocks][]byte // nil: not changed. The record's bytes, or a part of arena
	crc   [geom.LargeBlocks]uint32 // of data, if the record brought it; 0: unknown
	state [geom.LargeBlocks]Fit    // how the block fitted before a change of a part of it
	was   [geom.LargeBlocks]uint32 // where it did not: the sum of what it held before
	whole [geom.LargeBlocks]bool   // the record has all of the block
	late  [geom.LargeBlocks]bool   // it is not written now
	arena []byte                   // block s of it is slot s's
	bufs  [][]byte
}

// reset forgets the content.
func (b *batch) reset() {
	clear(b.data[:])
	clear(b.whole[:])
	clear(b.late[:])
}

// Base reads the block that a partial write changes, and reports how it fits.
type Base func(slot int, buf []byte) (Fit, error)

// Write applies rs in order, and returns their slots. These lie in [lo, hi), where nothing is behind.
func (w *Window) Write(rs []wal.Range, lo, hi int, base Base) (written geom.SlotSet, err error) {
	first := w.block(0)
	b := &w.Store.batch
	defer b.reset()
	for i := range rs {
		if err := w.stage(int(rs[i].Block-first), &rs[i], base); err != nil {
			return written, err
		}
	}
	round := w.Store.double.round.Load()
	for slot := lo; slot < hi; slot++ {
		if b.data[slot] == nil {
			continue
		}
		w.sealSlot(slot, rs)
		written.Add(slot)
		if b.whole[slot] {
			w.setSafe(slot, round)
		}
	}
	changed := written.Count()
	small := changed <= lateRun && changed*blockSize < w.Store.behind.min
	for slot := lo; slot < hi; slot++ {
		b.late[slot] = b.data[slot] != nil && (small || !b.whole[slot])
	}
	w.putLate(lo, hi)
	if small {
		return written, nil
	}
	return written, w.writeNow(lo, hi)
}

// writeNow writes the batch's blocks of slots [lo, hi) of w that are not late. w is locked alone; long runs go behind.
func (w *Window) writeNow(lo, hi int) error {
	b := &w.Store.batch
	for slot := lo; slot < hi; {
		b.bufs = b.bufs[:0]
		end := slot
		for ; end < hi && b.data[end] != nil && !b.late[end]; end++ {
			b.bufs = append(b.bufs, b.data[end])
		}
		if end == slot {
			slot++
			continue
		}
		w.dropLate(slot, end)
		// The sums go first: after a crash of the process alone, a block whose data is older
		// than its sum comes to fit it by the redo, and is not suspect then.
		if err := w.WriteSums(slot, end); err != nil {
			return err
		}
		if err := w.writeBlocks(slot, b.bufs); err != nil {
			return err
		}
		slot = end
	}
	return nil
}

// writeBlocks writes blocks from slot on: behind if they are many.
func (w *Window) writeBlocks(slot int, blocks [][]byte) error {
	if len(blocks)*blockSize >= w.Store.behind.min {
		return w.writeBehind(slot, blocks)
	}
	return w.writeData(slot, blocks)
}

// stage lays one range over the batch's content of slot.
func (w *Window) stage(slot int, r *wal.Range, base Base) error {
	b := &w.Store.batch
	if len(r.Data) == blockSize {
		b.data[slot], b.crc[slot], b.state[slot], b.whole[slot] = r.Data, r.Sum, fits, true
		return nil
	}
	if b.arena == nil {
		b.arena = pagemem.Make(geom.LargeBlocks * blockSize)
	}
	own := b.arena[slot*blockSize : (slot+1)*blockSize]
	switch {
	case b.data[slot] == nil:
		f, err := base(slot, own)
		if err != nil {
			return err
		}
		if b.state[slot] = f; f != fits {
			b.was[slot] = BlockSum(w.Chunk.VDisk, w.block(slot), own)
			w.Store.Suspects.observe(w.Layer(), slot, b.was[slot], f)
		}
	case &b.data[slot][0] != &own[0]:
		copy(own, b.data[slot])
	}
	b.data[slot], b.crc[slot] = own, 0
	copy(own[r.Off:], r.Data)
	return nil
}

// sealSlot sets the stored entry of a slot from the batch's content and state. rs are the chunk's ranges.
func (w *Window) sealSlot(slot int, rs []wal.Range) {
	b := &w.Store.batch
	old := SumAt(w.Sums, slot)
	if b.crc[slot] == 0 {
		b.crc[slot] = crc.Checksum(b.data[slot])
	}
	block := w.block(slot)
	s := sumOf(w.Chunk.VDisk, block, b.crc[slot])
	entry := w.Store.Suspects.judge(w.Layer(), slot, old, s, b.state[slot], w.Store.status.Redone.Load())
	SetSumAt(w.Sums, slot, entry)
	if entry == s || !w.Store.status.Redone.Load() {
		return
	}
	truth := w.Store.Suspects.fingerprint(w.Layer(), slot)
	if b.state[slot] == Unfit && old != SumLost { // the first write since the block rotted
		truth = &fingerprint{whole: old, local: b.was[slot]}
	}
	if truth != nil {
		w.Store.Suspects.setFingerprint(w.Layer(), slot, truth.after(writtenBytes(rs, block), b.data[slot], s))
	}
}

// Trim makes slots [lo, hi) absent in memory. The caller gives the window up, or calls WriteSums and Punch.
func (w *Window) Trim(lo, hi int) {
	w.dropLate(lo, hi)
	for slot := lo; slot < hi; slot++ {
		SetSumAt(w.Sums, slot, SumAbsent)
		w.Store.Suspects.Forget(w.Layer(), slot)
	}
}

// Zero makes slots [lo, hi) present and zero. fresh is Allocate's.
func (w *Window) Zero(lo, hi int, fresh bool) error {
	w.dropLate(lo, hi)
	round := w.Store.double.round.Load()
	first := w.block(0)
	for slot := lo; slot < hi; slot++ {
		SetSumAt(w.Sums, slot, sumOf(w.Chunk.VDisk, first+uint64(slot), zeroSum))
		w.Store.Suspects.Forget(w.Layer(), slot)
		w.setSafe(slot, round)
	}
	if err := w.WriteSums(lo, hi); err != nil || fresh {
		return err
	}
	return w.Store.Punch(w.win, lo, hi) // even where nothing is present: a crash may have left bytes there
}

// Fill replaces all blocks by those of another replica. Nothing is late. fresh is Allocate's.
func (w *Window) Fill(in *blockstore.ChunkData, fresh bool) error {
	n, first := geom.ChunkBlocks(in.Chunk), geom.ChunkFirst(in.Chunk)
	w.Store.Suspects.ForgetLayer(w.Layer())
	for i, data := 0, in.Data; i < n; i++ {
		switch {
		case hasBit(in.Present, i):
			SetSumAt(w.Sums, i, BlockSum(in.VDisk, first+uint64(i), data[:blockSize]))
			data = data[blockSize:]
		case len(in.Lost) > 0 && hasBit(in.Lost, i):
			SetSumAt(w.Sums, i, SumLost)
		default:
			SetSumAt(w.Sums, i, SumAbsent)
		}
	}
	if err := w.WriteSums(0, n); err != nil {
		return err
	}
	// What is lost keeps its bytes, for a replica whose checksum they fit.
	return w.putBlocks(in, !fresh && geom.SlotsOf(in.Lost).Empty())
}

// putBlocks writes the present blocks of in, run by run, over what is there, and may punch the others.
func (w *Window) putBlocks(in *blockstore.ChunkData, punch bool) (err error) {
	blocks, n := slices.Collect(slices.Chunk(in.Data, blockSize)), geom.ChunkBlocks(in.Chunk)
	for slot, end := 0, 0; slot < n && err == nil; slot = end {
		present := hasBit(in.Present, slot)
		for end < n && hasBit(in.Present, end) == present {
			end++
		}
		if present {
			err, blocks = w.writeBlocks(slot, blocks[:end-slot]), blocks[end-slot:]
		} else if punch {
			err = w.Store.Punch(w.win, slot, end)
		}
	}
	return err
}

// CopyRun copies slots [lo, hi) of another layer with their checksums. The caller calls WriteSums.
func (w *Window) CopyRun(from *Window, lo, hi int) error {
	r := Read{Piece: geom.Piece{ID: w.Chunk, Lo: lo, Hi: hi}, Data: pagemem.Make((hi - lo) * blockSize)}
	if err := r.readSparse(w.Store, extent{from.win, lo, hi}); err != nil {
		return err
	}
	copy(w.Sums[lo*SumSize:hi*SumSize], from.Sums[lo*SumSize:]) // a block that the disk could not read no longer fits
	return w.writeData(lo, [][]byte{r.Data})
}

// Replace writes a block in place at once: the data, then its checksum.
func (w *Window) Replace(slot int, data []byte) error {
	return w.put(slot, data, BlockSum(w.Chunk.VDisk, w.block(slot), data))
}

func (w *Window) put(slot int, data []byte, sum uint32) error {
	SetSumAt(w.Sums, slot, sum)
	if err := w.writeData(slot, [][]byte{data}); err != nil {
		return err
	}
	return w.WriteSums(slot, slot+1)
}
