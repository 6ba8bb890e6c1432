package window

import "slices"

// spareBytesMax bounds what the spare windows take on the host's disk; a sixteenth of what is free there does, too.
const spareBytesMax = 1 << 30

// releaseRun bounds the windows that are emptied in one go. The host holds its lock on the file meanwhile (100 us for each extent
// on ext4: a second for 10,000 removed small files), and Applies wait for that.
const releaseRun = 64

// spares is the windows of one class that no chunk has and whose data was not given back to the host: the host takes twice as long for a write
// that it has to find new space for, and giving it back takes long, too. Their sums are 0, as those of any free window: what they
// hold is never read. A restart gives them back.
type spares struct {
	set bitmap
	n   uint64
}

func (s *spares) add(n uint64) {
	s.set.mark(n)
	s.n++
}

// take tells whether window n was a spare; it is not any more.
func (s *spares) take(n uint64) bool {
	if !s.set.has(n) {
		return false
	}
	s.set.release(n)
	s.n--
	return true
}

// last returns the last spare; there is one.
func (s *spares) last() uint64 {
	for n := uint64(len(s.set.words)) * 64; ; n-- {
		if s.set.has(n - 1) {
			return n - 1
		}
	}
}

// Release gives windows back that no map names: as spares while there is room for them, emptied beyond that. Commits are serial.
func (s *Store) Release(ws []ID, keepSpares bool) error {
	room, err := s.spareRoom(keepSpares)
	if err != nil {
		return err
	}
	slices.Sort(ws)
	for len(ws) > 0 {
		n := 1
		for n < len(ws) && n < releaseRun && ws[n] == ws[n-1]+1 {
			n++
		}
		c, lo, hi := ws[0].Class(), ws[0].Number(), ws[0].Number()+uint64(n)
		size := uint64(n) * c.Blocks() * blockSize
		keep := size <= room
		if keep {
			room -= size
			err = s.files.clearSums(c, lo, hi)
		} else {
			err = s.files.scrape(c, lo, hi)
		}
		if err != nil {
			return err
		}
		s.allocMu.Lock()
		for w := lo; w < hi; w++ {
			s.used[c].release(w)
			if keep {
				s.spare[c].add(w)
			}
		}
		s.allocMu.Unlock()
		ws = ws[n:]
	}
	return nil
}

// spareRoom returns how many bytes of windows may become spares. Where there are more spares than may be, because the host's disk fills, it gives
// the last of them back. Commits are serial.
func (s *Store) spareRoom(keepSpares bool) (uint64, error) {
	free, err := s.files.vol.Free()
	if err != nil {
		return 0, err
	}
	s.lastFree.Store(int64(free))
	limit := min(spareBytesMax, free/16)
	if !keepSpares {
		limit = 0
	}
	for {
		s.allocMu.Lock()
		c, size := Small, uint64(0)
		for k := range classes {
			n := s.spare[k].n * k.Blocks() * blockSize
			if size += n; n > 0 {
				c = k
			}
		}
		if size <= limit {
			s.allocMu.Unlock()
			return limit - size, nil
		}
		w := s.spare[c].last()
		s.spare[c].take(w)
		s.used[c].mark(w) // nobody else takes it meanwhile
		s.allocMu.Unlock()
		if err := s.files.punch(c, w, w+1); err != nil {
			return 0, err
		}
		s.allocMu.Lock()
		s.used[c].release(w)
		s.allocMu.Unlock()
	}
}
