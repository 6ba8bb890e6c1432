package window

import (
	stderrors "errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"dfs/internal/base/errors"
)

// hostFile is a file of the set with what the device remembers of it.
type hostFile struct {
	File
	// dirty: written since the last sync began. Set after the write, so that a sync that
	// began before the write's end does not take the mark away.
	dirty atomic.Bool
	size  int64 // guarded by fileSet.mu
}

func (f *hostFile) WriteBuffers(bufs [][]byte, off int64) error {
	err := f.File.WriteBuffers(bufs, off)
	f.dirty.Store(true)
	return err
}

func (f *hostFile) WriteLong(p []byte, off int64) error {
	err := f.File.WriteLong(p, off)
	f.dirty.Store(true)
	return err
}

func (f *hostFile) Punch(off, n int64) error {
	err := f.File.Punch(off, n)
	f.dirty.Store(true)
	return err
}

// read reads through the host's cache, or from the disk itself.
func (f *hostFile) read(p []byte, off int64, medium bool) error {
	if medium {
		return f.ReadMedium(p, off)
	}
	return f.ReadAt(p, off)
}

// zeroPunchMin: longer runs are zeroed by punching, shorter ones by writing zeros, if the disk has room for them: there may be holes.
const zeroPunchMin = 64 << 10

// partly does a write or a punch of [off, off+n), which may cover pages in part. Where that fails because the disk cannot read such a page, its content is
// lost: it is made zeros, which the disk can write, and do is called again.
func (f *hostFile) partly(off, n int64, do func(lost bool) error) error {
	err := do(false)
	if !mediumError(err) {
		return err
	}
	lost := false
	for _, page := range []int64{off / blockSize, (off + n - 1) / blockSize} {
		if !mediumError(f.ReadAt(make([]byte, blockSize), page*blockSize)) {
			continue
		}
		if err := f.WriteBuffers([][]byte{zeroBlock[:]}, page*blockSize); err != nil {
			return err
		}
		lost = true
	}
	if !lost {
		return err
	}
	return do(true)
}

// zero makes [off, off+n) zeros.
func (f *hostFile) zero(off, n int64) error {
	if n < zeroPunchMin {
		if err := f.WriteBuffers([][]byte{make([]byte, n)}, off); !stderrors.Is(err, syscall.ENOSPC) {
			return err
		}
	}
	return f.Punch(off, n)
}

// pair is a data file and its checksum file.
type pair struct{ data, sum *hostFile }

// fileSet is the data and checksum files: small.0000.data, small.0000.sum, …
// A file is created when the first window in it is given out.
type fileSet struct {
	vol   Volume
	mu    sync.RWMutex
	pairs [classes][]pair
}

func fileName(c Class, n int, kind string) string { return fmt.Sprintf("%s.%04d.%s", c, n, kind) }

// openAll opens the files that are there.
func (s *fileSet) openAll() error {
	for c := range classes {
		for {
			p, err := s.openPair(c, len(s.pairs[c]), false)
			if stderrors.Is(err, os.ErrNotExist) {
				break
			}
			if err != nil {
				return err
			}
			s.pairs[c] = append(s.pairs[c], p)
		}
	}
	return nil
}

func (s *fileSet) openPair(c Class, n int, create bool) (p pair, err error) {
	open := func(kind string) (*hostFile, error) {
		name := fileName(c, n, kind)
		f, err := s.vol.Open(name, create)
		if err != nil {
			return nil, err
		}
		size, err := f.Size()
		if err != nil {
			return nil, stderrors.Join(err, f.Close())
		}
		return &hostFile{File: f, size: size}, nil
	}
	if p.data, err = open("data"); err != nil {
		return p, err
	}
	if p.sum, err = open("sum"); err != nil {
		err = stderrors.Join(err, p.data.Close())
	}
	return p, err
}

func (s *fileSet) pair(w ID) (pair, place, error) {
	at := w.place()
	s.mu.RLock()
	defer s.mu.RUnlock()
	if at.file >= len(s.pairs[w.Class()]) {
		return pair{}, at, errors.New(errors.KindCorrupt, "file %s is missing: rebuild this node from the others", fileName(w.Class(), at.file, "data"))
	}
	return s.pairs[w.Class()][at.file], at, nil
}

// data and sums return the file and the offset of a window in it.
func (s *fileSet) data(w ID) (*hostFile, int64, error) {
	p, at, err := s.pair(w)
	return p.data, at.data, err
}

func (s *fileSet) sums(w ID) (*hostFile, int64, error) {
	p, at, err := s.pair(w)
	return p.sum, at.sum, err
}

// reach makes the files large enough for w, which is to be used.
func (s *fileSet) reach(w ID) error {
	c, at := w.Class(), w.place()
	s.mu.Lock()
	defer s.mu.Unlock()
	for at.file >= len(s.pairs[c]) {
		p, err := s.openPair(c, len(s.pairs[c]), true)
		if err != nil {
			return err
		}
		s.pairs[c] = append(s.pairs[c], p)
	}
	p := s.pairs[c][at.file]
	end := (at.data + int64(c.Blocks())*blockSize + growBytes - 1) / growBytes * growBytes
	if err := p.data.growTo(end); err != nil {
		return err
	}
	return p.sum.growTo(end / blockSize * SumSize)
}

// growTo makes f at least size bytes long. fileSet.mu is held.
func (f *hostFile) growTo(size int64) error {
	if f.size >= size {
		return nil
	}
	if err := f.Grow(size); err != nil {
		return err
	}
	f.dirty.Store(true)
	f.size = size
	return nil
}

// covers tells whether w lies within the files.
func (s *fileSet) covers(w ID) bool {
	p, at, err := s.pair(w)
	if err != nil {
		return false
	}
	n := int64(w.Class().Blocks())
	return at.data+n*blockSize <= p.data.size && at.sum+n*SumSize <= p.sum.size
}

// windows returns how many windows of class c the files have room for, be it the data file or the checksum file alone: a loss of power may take
// back the growth of either.
func (s *fileSet) windows(c Class) uint64 {
	n := len(s.pairs[c])
	if n == 0 {
		return 0
	}
	last, size, sums := s.pairs[c][n-1], int64(c.Blocks())*blockSize, int64(c.Blocks())*SumSize
	return uint64(n-1)*(fileBytesMax/uint64(size)) + uint64(max((last.data.size+size-1)/size, (last.sum.size+sums-1)/sums))
}

// clearSums makes the checksums of the windows [lo, hi) of class c 0. What their data is does not matter then.
func (s *fileSet) clearSums(c Class, lo, hi uint64) error {
	return s.eachRun(c, lo, hi, func(p pair, at place, n int64) error {
		n *= int64(c.Blocks()) * SumSize
		return p.sum.partly(at.sum, n, func(bool) error { return p.sum.zero(at.sum, n) })
	})
}

// punch gives the data of the windows [lo, hi) of class c back to the host.
func (s *fileSet) punch(c Class, lo, hi uint64) error {
	return s.eachRun(c, lo, hi, func(p pair, at place, n int64) error {
		return p.data.Punch(at.data, n*int64(c.Blocks())*blockSize)
	})
}

// scrape empties the windows [lo, hi) of class c: checksums 0, data gone.
func (s *fileSet) scrape(c Class, lo, hi uint64) error {
	if err := s.clearSums(c, lo, hi); err != nil {
		return err
	}
	return s.punch(c, lo, hi)
}

// eachRun calls f for each run of n windows of [lo, hi) in one file, with the place of the first.
func (s *fileSet) eachRun(c Class, lo, hi uint64, f func(p pair, at place, n int64) error) error {
	size := int64(c.Blocks()) * blockSize
	perFile := uint64(fileBytesMax / size)
	for lo < hi {
		end := min(hi, (lo/perFile+1)*perFile)
		p, at, err := s.pair(MakeID(c, lo))
		if err != nil {
			return err
		}
		if err := f(p, at, int64(end-lo)); err != nil {
			return err
		}
		lo = end
	}
	return nil
}

// all returns every file.
func (s *fileSet) all() []*hostFile {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var fs []*hostFile
	for c := range classes {
		for _, p := range s.pairs[c] {
			fs = append(fs, p.data, p.sum)
		}
	}
	return fs
}

// sync makes every file durable.
func (s *fileSet) sync() error {
	for _, f := range s.all() {
		if f.dirty.Swap(false) {
			if err := f.File.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *fileSet) close() error {
	var err error
	for _, f := range s.all() {
		err = stderrors.Join(err, f.Close())
	}
	return err
}
