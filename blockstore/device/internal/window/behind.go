package window

import (
	"sync"

	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
)

// behindMin is the least run of whole blocks, in bytes, that Apply does not wait for.
const behindMin = 128 << 10

// behindMax is how many buffers of behindSize bytes there are for such runs: so many are gathered or on their way at most.
const (
	behindMax  = 4
	behindSize = geom.LargeBlocks * blockSize
)

// behind is what Apply, or PutChunk in its place, has not waited for: long runs of whole blocks are gathered into one buffer while one follows the other
// in their chunk (a file written in order), and go to the disk as one write, past the host's page cache. A gathered run
// is sent off when it cannot grow, or when somebody wants its chunk; nothing is lost meanwhile that the log does not hold.
//
// Whoever locks a window waits for what is behind in it (Await, AwaitSlots). So
// only Apply ever goes ahead of such a run, and only with other blocks of the chunk.
type behind struct {
	inline bool        // Options.Inline
	min    int         // the least run, in bytes
	free   chan []byte // buffers
	made   int         // of them; by the goroutine that applies alone, as the next
	memory []byte      // a mapping of what they are made from; nil: Go's heap

	mu  sync.Mutex
	run *behindRun // the one that is gathered, nil if none

	flying sync.WaitGroup // added to by the goroutine that applies alone
}

// behindRun is slots [lo, hi) of w, which is pinned.
type behindRun struct {
	w      *Window
	f      *hostFile
	at     int64
	lo, hi int
	buf    []byte
}

// ahead is what a chunk knows of the runs behind.
type ahead struct {
	wg     sync.WaitGroup // of runs, gathered or on their way; added to with the chunk's lock held alone, waited for with it held at all
	lo, hi int            // the slots that may be behind; guarded by the chunk's lock, hi 0: none
}

// writeBehind takes a copy of whole blocks, from slot on, to be written later. w is locked alone. A write that fails makes
// the device dead, and who waits for it finds that.
func (w *Window) writeBehind(slot int, bufs [][]byte) error {
	end := slot + len(bufs)
	if w.ahead.hi == 0 {
		w.ahead.lo, w.ahead.hi = slot, end
	}
	w.ahead.lo, w.ahead.hi = min(w.ahead.lo, slot), max(w.ahead.hi, end)
	w.Store.behind.mu.Lock()
	r := w.Store.behind.run
	if r != nil && (r.w != w || r.hi != slot) {
		w.Store.send()
		r = nil
	}
	w.Store.behind.mu.Unlock()
	if r == nil { // nobody but this goroutine makes one
		f, at, err := w.Store.files.data(w.win)
		if err != nil {
			return err
		}
		r = &behindRun{w: w, f: f, at: at + int64(slot)*blockSize, lo: slot, hi: slot, buf: w.Store.behind.buffer()[:0]}
		w.Store.cache.Pin(w.Chunk)
		w.ahead.wg.Add(1)
		w.Store.behind.flying.Add(1)
	}
	for _, b := range bufs {
		r.buf = append(r.buf, b...)
	}
	r.hi = end
	w.Store.behind.mu.Lock()
	w.Store.behind.run = r
	if end == geom.ChunkBlocks(w.Chunk.Chunk) {
		w.Store.send()
	}
	w.Store.behind.mu.Unlock()
	return nil
}

// buffer waits for a free buffer.
func (b *behind) buffer() []byte {
	select {
	case p := <-b.free:
		return p
	default:
	}
	if b.made == behindMax {
		return <-b.free
	}
	if b.made == 0 && !b.inline {
		b.memory, _ = pagemem.Map(behindMax * behindSize) // nil: the heap does
	}
	b.made++
	if b.memory != nil {
		return b.memory[(b.made-1)*behindSize : b.made*behindSize : b.made*behindSize]
	}
	return pagemem.Make(behindSize)
}

// send sends the gathered run off. behind.mu is held.
func (s *Store) send() {
	r := s.behind.run
	s.behind.run = nil
	if s.behind.inline {
		s.writeRun(r)
	} else {
		go s.writeRun(r)
	}
}

// writeRun writes a run that was sent off.
func (s *Store) writeRun(r *behindRun) {
	defer s.behind.flying.Done()
	if err := r.f.WriteLong(r.buf, r.at); err != nil {
		_ = s.status.Fail("apply", errors.New(errors.KindOf(err), "writing %d blocks of chunk %d of vdisk %d: %w",
			r.hi-r.lo, r.w.Chunk.Chunk, r.w.Chunk.VDisk, err))
	}
	s.behind.free <- r.buf
	r.w.ahead.wg.Done()
	s.cache.Unpin(r.w.Chunk)
}

// Await waits until nothing is behind in w, which is locked, shared or alone, and tells whether the device is alive.
func (w *Window) Await() error {
	if w.ahead.hi == 0 { // as most are: no need for the mutex that all reads share
		return w.Store.status.Alive()
	}
	w.Store.behind.mu.Lock()
	if w.Store.behind.run != nil && w.Store.behind.run.w == w {
		w.Store.send()
	}
	w.Store.behind.mu.Unlock()
	w.ahead.wg.Wait()
	return w.Store.status.Alive()
}

// awaitAll waits until nothing is behind at all. No Apply runs.
func (s *Store) awaitAll() error {
	s.behind.mu.Lock()
	if s.behind.run != nil {
		s.send()
	}
	s.behind.mu.Unlock()
	s.behind.flying.Wait()
	return s.status.Alive()
}

// AwaitSlots prepares a change of slots [lo, hi): it is Await if any of them may be behind. w is locked alone.
func (w *Window) AwaitSlots(lo, hi int) error {
	if lo >= w.ahead.hi || w.ahead.lo >= hi {
		return w.Store.status.Alive()
	}
	err := w.Await()
	w.ahead.lo, w.ahead.hi = 0, 0
	return err
}
