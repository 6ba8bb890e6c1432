package window

import (
	"container/list"
	"maps"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
)

// lateRun is how many blocks of one chunk a record may change at most for them to be late.
const lateRun = 16

// LateMax is how many blocks may be late (4 MiB of memory) when Apply has come to an end with a chunk.
const LateMax = 1024

// lateKept of 4 parts of what may be late stay so when there is more: one sync of the double-write area is made for many blocks.
const lateKept = 3

// late is the blocks that are not in their file yet, nor are their sums: a block that changes with each record, as the inode of a file that
// grows does, is written once for many of them, and no small write waits for the host's lock on a file that long ones go to. The log holds
// them; after a crash the files are as if they had not been changed since they were written last.
//
// Blocks that are changed in part are late in any case: they are not written to their place before they are safe there (double.go).
//
// A chunk with late blocks is pinned. A checkpoint settles all.
type late struct {
	max int // blocks that may be late between two chunks of an Apply

	mu     sync.Mutex
	chunks list.List // of blockstore.ChunkID; front: changed last
	blocks int
	free   [][]byte // buffers of a block each
}

// lateBlocks is what a chunk knows of its own. Guarded by the chunk's lock.
type lateBlocks struct {
	data map[int][]byte // by slot
	elem *list.Element  // in late.chunks; nil: nothing is late
}

// putLate keeps the batch's blocks of slots [lo, hi) of w that are not to be written now. w is locked alone.
func (w *Window) putLate(lo, hi int) {
	if !slices.ContainsFunc(w.Store.batch.late[lo:hi], func(late bool) bool { return late }) {
		return
	}
	if w.late.elem == nil {
		w.Store.cache.Pin(w.Chunk)
		w.late.data = map[int][]byte{}
	}
	l := &w.Store.late
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.late.elem == nil {
		w.late.elem = l.chunks.PushFront(w.Chunk)
	} else {
		l.chunks.MoveToFront(w.late.elem)
	}
	for slot := lo; slot < hi; slot++ {
		if !w.Store.batch.late[slot] {
			continue
		}
		buf := w.late.data[slot]
		if buf == nil {
			buf = l.buffer()
			w.late.data[slot] = buf
			l.blocks++
		}
		copy(buf, w.Store.batch.data[slot])
	}
}

func (l *late) buffer() []byte {
	if n := len(l.free); n > 0 {
		buf := l.free[n-1]
		l.free = l.free[:n-1]
		return buf
	}
	return make([]byte, blockSize)
}

// ForgetLate forgets what is late in w, which is locked alone: it is written, or given up with the chunk.
func (w *Window) ForgetLate() {
	if w.late.elem == nil {
		return
	}
	l := &w.Store.late
	l.mu.Lock()
	l.chunks.Remove(w.late.elem)
	l.blocks -= len(w.late.data)
	for _, buf := range w.late.data {
		l.free = append(l.free, buf)
	}
	l.mu.Unlock()
	w.late = lateBlocks{}
	w.Store.cache.Unpin(w.Chunk)
}

// dropLate forgets what is late in slots [lo, hi) of w, which is locked alone: the blocks get another content at once.
func (w *Window) dropLate(lo, hi int) {
	if w.late.elem == nil {
		return
	}
	l := &w.Store.late
	l.mu.Lock()
	for slot := lo; slot < hi; slot++ {
		if buf := w.late.data[slot]; buf != nil {
			delete(w.late.data, slot)
			l.free = append(l.free, buf)
			l.blocks--
		}
	}
	l.mu.Unlock()
	if len(w.late.data) == 0 {
		w.ForgetLate()
	}
}

// unsafe returns images of the late blocks of w that cannot be written to their place without.
func (w *Window) unsafe() (images []Image) {
	layered := w.Store.status.Layered.Load()
	for _, slot := range slices.Sorted(maps.Keys(w.late.data)) {
		if !w.safe(slot) {
			images = append(images, Image{
				VDisk: w.Chunk.VDisk, Block: w.block(slot),
				entry: SumAt(w.Sums, slot), data: w.late.data[slot],
				layered: layered, win: w.win,
			})
		}
	}
	return images
}

// WriteLate writes what is late in w, which is locked alone: the sums first, as write does.
func (w *Window) WriteLate() error {
	if w.late.elem == nil {
		return nil
	}
	round := w.Store.double.round.Load()
	images := w.unsafe()
	if err := w.Store.save(images); err != nil {
		return err
	}
	for i := range images {
		w.setSafe(int(images[i].Block-geom.ChunkFirst(w.Chunk.Chunk)), round)
	}
	lo, hi := geom.LargeBlocks, 0
	for slot := range w.late.data {
		lo, hi = min(lo, slot), max(hi, slot+1)
	}
	if err := w.WriteSums(lo, hi); err != nil {
		return err
	}
	var bufs [][]byte
	for slot := lo; slot < hi; slot += max(1, len(bufs)) {
		bufs = bufs[:0]
		for w.late.data[slot+len(bufs)] != nil {
			bufs = append(bufs, w.late.data[slot+len(bufs)])
		}
		if len(bufs) == 0 {
			continue
		}
		if err := w.writeData(slot, bufs); err != nil {
			return err
		}
	}
	if len(w.late.data) > lateRun {
		w.startWriteback(lo, hi)
	}
	w.ForgetLate()
	return nil
}

// startWriteback keeps slots [lo, hi) out of a later burst of the host's writeback, which would delay the log's syncs.
// A change of many inodes can dirty gigabytes with too little log for a checkpoint.
func (w *Window) startWriteback(lo, hi int) {
	if f, at, err := w.Store.files.data(w.win); err == nil {
		f.StartWriteback(at+int64(lo)*blockSize, int64(hi-lo)*blockSize)
	}
}

// locked runs do with the top layer of a chunk locked, once nothing is behind in its first n slots.
func (s *Store) locked(id blockstore.ChunkID, n int, do func(*Window) error) error {
	w := s.cache.Pin(id)
	defer s.cache.Unpin(id)
	w.Mu.Lock()
	defer w.Mu.Unlock()
	if err := w.AwaitSlots(0, n); err != nil {
		return err
	}
	return do(w)
}

// LimitLate writes late blocks if there are too many. It follows each Write, with no lock held.
func (s *Store) LimitLate() error { return s.writeLateDown(s.late.max) }

// writeLateDown does nothing if at most max blocks are late; else it writes down to the part of max that is kept, the chunk that was
// changed longest ago first. No lock is held, and no Apply runs beside it.
func (s *Store) writeLateDown(max int) error {
	l := &s.late
	l.mu.Lock()
	over := l.blocks > max
	l.mu.Unlock()
	if !over {
		return nil
	}
	ids, err := s.saveOldest(max * lateKept / 4)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.locked(id, geom.LargeBlocks, (*Window).WriteLate); err != nil {
			return err
		}
	}
	return nil
}

// saveOldest makes the late blocks of so many chunks safe at once that no more than keep blocks are late in the others, and returns the chunks.
func (s *Store) saveOldest(keep int) (ids []blockstore.ChunkID, err error) {
	l := &s.late
	l.mu.Lock()
	var oldest []blockstore.ChunkID
	for e := l.chunks.Back(); e != nil; e = e.Prev() {
		oldest = append(oldest, e.Value.(blockstore.ChunkID))
	}
	left := l.blocks
	l.mu.Unlock()
	round := s.double.round.Load() // no checkpoint begins meanwhile
	var images []Image
	for _, id := range oldest {
		if left <= keep {
			break
		}
		err := s.locked(id, 0, func(w *Window) error {
			left -= len(w.late.data)
			images = append(images, w.unsafe()...) // their buffers are used anew by Apply alone
			return nil
		})
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	if err := s.save(images); err != nil {
		return nil, err
	}
	for i := range images {
		p := geom.PieceAt(images[i].Addr)
		err := s.locked(p.ID, 0, func(w *Window) error {
			if w.late.data[p.Lo] != nil { // else a repair came between: the image is of what was bad
				w.setSafe(p.Lo, round)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

// WriteAll leaves nothing behind or late. No Apply runs. An error makes the device dead.
func (s *Store) WriteAll() error {
	if err := s.writeLateDown(0); err != nil {
		return s.status.Fail("write late blocks", err)
	}
	return s.awaitAll()
}
