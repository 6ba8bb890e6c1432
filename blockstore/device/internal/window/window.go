package window

import (
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
)

// Window is the blocks of one layer of a chunk. Mu is held for every call: shared for reads, exclusively for changes.
//
// Invariant: Sums is what the checksum file holds, but for blocks that are late or absent, or that the file has lost.
type Window struct {
	Store *Store
	Chunk blockstore.ChunkID
	Mu    sync.RWMutex

	win   ID // None: the layer has no blocks
	birth uint64
	Sums  []byte // nil: not loaded, or no window
	ahead ahead
	late  lateBlocks
	saved saved
}

// Reset makes w stand for another layer of its chunk. Nothing is late or behind.
func (w *Window) Reset(win ID, birth uint64) {
	w.win, w.birth, w.Sums, w.saved = win, birth, nil, saved{}
}

// Loaded reports whether w needs no Load.
func (w *Window) Loaded() bool { return w.win == None || w.Sums != nil }

// LayerID names one layer of a chunk.
type LayerID struct {
	blockstore.ChunkID
	Birth uint64
}

// Layer names the layer for which w stands.
func (w *Window) Layer() LayerID { return LayerID{w.Chunk, w.birth} }

func (w *Window) block(slot int) uint64 { return geom.ChunkFirst(w.Chunk.Chunk) + uint64(slot) }

// Load reads the checksums of the slots that the map has. A checksum of any other slot makes no block present: the
// entry has rotted, or its block was pruned, or the redo will write the block again.
func (w *Window) Load(mapped geom.SlotSet) error {
	summed, err := w.Summed()
	if err != nil {
		return err
	}
	for slot := range summed.Without(mapped).All {
		SetSumAt(w.Sums, slot, SumAbsent)
	}
	unsummed := geom.SlotRange(0, geom.ChunkBlocks(w.Chunk.Chunk)).Without(summed)
	for slot := range mapped.And(unsummed).All {
		SetSumAt(w.Sums, slot, SumLost) // or trimmed since the checkpoint: the redo does that again
	}
	return nil
}

// Summed reads the checksums as their file has them, and returns the slots that have one.
func (w *Window) Summed() (slots geom.SlotSet, err error) {
	if err := w.readSums(); err != nil {
		return slots, err
	}
	for slot := range geom.ChunkBlocks(w.Chunk.Chunk) {
		if SumAt(w.Sums, slot) != SumAbsent {
			slots.Add(slot)
		}
	}
	return slots, nil
}

// readSums loads the checksum entries as their file has them.
func (w *Window) readSums() error {
	f, at, err := w.Store.files.sums(w.win)
	if err != nil {
		return err
	}
	sums := make([]byte, geom.ChunkBlocks(w.Chunk.Chunk)*SumSize)
	if err := f.ReadAt(sums, at); mediumError(err) {
		w.Store.status.Log.Error("checksums cannot be read; other replicas are asked for their blocks",
			"vdisk", w.Chunk.VDisk, "chunk", w.Chunk.Chunk, "err", err)
		clear(sums)
	} else if err != nil {
		return err
	}
	w.Sums = sums
	return nil
}

// Allocate gives w a free window, whose checksums are 0. It is fresh if it reads as zeros, which sparse demands.
func (w *Window) Allocate(sparse bool) (win ID, fresh bool, err error) {
	s, cl := w.Store, ClassOf(w.Chunk.Chunk)
	s.allocMu.Lock()
	n := s.used[cl].take()
	spare := s.spare[cl].take(n)
	s.allocMu.Unlock()
	win = MakeID(cl, n)
	if err := s.files.reach(win); err != nil {
		return None, false, err
	}
	w.win, w.Sums = win, make([]byte, geom.ChunkBlocks(w.Chunk.Chunk)*SumSize)
	// No checkpoint names the window, so a redo makes it anew: no block needs an image.
	w.saved = saved{s.double.round.Load(), geom.SlotRange(0, geom.LargeBlocks)}
	if spare && sparse {
		return win, true, s.Punch(win, 0, int(cl.Blocks()))
	}
	return win, !spare, nil
}

// WriteSums writes the entries of slots [lo, hi).
func (w *Window) WriteSums(lo, hi int) error {
	f, at, err := w.Store.files.sums(w.win)
	if err != nil {
		return err
	}
	return f.partly(at+int64(lo)*SumSize, int64(hi-lo)*SumSize, func(lost bool) error {
		if lost {
			return f.WriteBuffers([][]byte{w.Sums}, at)
		}
		return f.WriteBuffers([][]byte{w.Sums[lo*SumSize : hi*SumSize]}, at+int64(lo)*SumSize)
	})
}

// writeData writes whole blocks from slot on.
func (w *Window) writeData(slot int, bufs [][]byte) error {
	f, at, err := w.Store.files.data(w.win)
	if err != nil {
		return err
	}
	return f.WriteBuffers(bufs, at+int64(slot)*blockSize)
}

// Punch empties the data of slots [lo, hi) of a window.
func (s *Store) Punch(win ID, lo, hi int) error {
	f, at, err := s.files.data(win)
	if err != nil {
		return err
	}
	return f.Punch(at+int64(lo)*blockSize, int64(hi-lo)*blockSize)
}
