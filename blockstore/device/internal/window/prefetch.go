package window

import (
	"os"

	"golang.org/x/sys/unix"
)

// DirectReadMin is the shortest read that may bypass the host's cache, in bytes.
const DirectReadMin = 512 << 10

// BypassesCache reports whether a read of p at off should go straight to the disk. That saves a copy and the
// allocation of pages. A long run does so unless its first block is cached. The check brings that block into the cache,
// so a run that is read again while the host keeps the block is cached whole.
func (o *osFile) BypassesCache(p []byte, off int64) bool {
	if len(p) < DirectReadMin || o.scattered == nil || o.direct == nil || o.direct.IsEmulated() {
		return false
	}
	_, err := unix.Preadv2(int(o.scattered.Fd()), [][]byte{p[:blockSize]}, off, unix.RWF_NOWAIT)
	return err == unix.EAGAIN
}

// Prefetch asks the host to fetch exactly n bytes at off.
func (o *osFile) Prefetch(off int64, n int) {
	if o.scattered != nil {
		_ = unix.Fadvise(int(o.scattered.Fd()), off, int64(n), unix.FADV_WILLNEED) // only a hint
	}
}

// ReadOrPrefetch fills p if the host's cache has all of it. Otherwise it asks the host to fetch exactly that range and
// returns false; the caller's ordinary read then waits for it, and reports any error.
func (o *osFile) ReadOrPrefetch(p []byte, off int64) bool {
	if o.scattered == nil {
		return false
	}
	fd := int(o.scattered.Fd())
	if n, err := unix.Preadv2(fd, [][]byte{p}, off, unix.RWF_NOWAIT); err == nil && n == len(p) {
		return true
	}
	o.Prefetch(off, len(p))
	return false
}

// openScattered opens a file without read-ahead, which the host sets for each descriptor. It returns nil if it cannot.
func openScattered(path string) *os.File {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) // only a hint
	return f
}

// prefetchSumEdges prefetches the first and the last checksum page of the windows [lo, hi) of class c. clearSums
// changes these pages in part, so the host must read them.
func (s *fileSet) prefetchSumEdges(c Class, lo, hi uint64) error {
	return s.eachRun(c, lo, hi, func(p pair, at place, n int64) error {
		p.sum.Prefetch(at.sum, 1)
		p.sum.Prefetch(at.sum+n*int64(c.Blocks())*SumSize-1, 1)
		return nil
	})
}
