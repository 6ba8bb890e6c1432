package device

import (
	"os"

	"golang.org/x/sys/unix"

	"dfs/wal"
)

// directReadMin is the shortest read that may bypass the host's cache, in bytes.
const directReadMin = 512 << 10

// bypassesCache reports whether a read of p at off should go straight to the disk. That saves a copy and the
// allocation of pages. A long run does so unless its first block is cached. The check brings that block into the cache,
// so a run that is read again while the host keeps the block is cached whole.
func (f *hostFile) bypassesCache(p []byte, off int64) bool {
	o, ok := f.file.(*osFile)
	if len(p) < directReadMin || !ok || o.scattered == nil || o.direct == nil {
		return false
	}
	_, err := unix.Preadv2(int(o.scattered.Fd()), [][]byte{p[:blockSize]}, off, unix.RWF_NOWAIT)
	return err == unix.EAGAIN
}

// Prefetch starts the disk's reads of a short span and does not wait for them. It is a hint for a Read that follows.
func (d *Device) Prefetch(span wal.Span) {
	if !spanValid(span) || span.Count == 0 || span.Count >= directReadMin/blockSize || d.enterComplete() != nil {
		return
	}
	defer d.leave()
	for n, last := chunkSpan(span); n <= last; n++ {
		d.prefetchPiece(pieceIn(span, n))
	}
}

// prefetchPiece leaves all errors to the read.
func (d *Device) prefetchPiece(p piece) {
	c, err := d.lockShared(p.id)
	if err != nil {
		return
	}
	defer d.unlockShared(c)
	missing := slotRange(p.lo, p.hi)
	for i := len(c.entry.below); i >= 0 && !missing.empty(); i-- {
		l := c.entry.layer(i)
		for lo, hi := range l.present.and(missing).runs {
			if f, at, err := d.files.data(l.win); err == nil {
				f.prefetch(at+int64(lo)*blockSize, (hi-lo)*blockSize)
			}
		}
		missing = missing.without(l.cover())
	}
}

// prefetch asks the host to fetch exactly n bytes at off.
func (f *hostFile) prefetch(off int64, n int) {
	if o, ok := f.file.(*osFile); ok && o.scattered != nil {
		_ = unix.Fadvise(int(o.scattered.Fd()), off, int64(n), unix.FADV_WILLNEED) // only a hint
	}
}

// readOrPrefetch fills p if the host's cache has all of it. Otherwise it asks the host to fetch exactly that range and
// returns false; the caller's ordinary read then waits for it, and reports any error.
func (f *hostFile) readOrPrefetch(p []byte, off int64) bool {
	o, ok := f.file.(*osFile)
	if !ok || o.scattered == nil {
		return false
	}
	fd := int(o.scattered.Fd())
	if n, err := unix.Preadv2(fd, [][]byte{p}, off, unix.RWF_NOWAIT); err == nil && n == len(p) {
		return true
	}
	f.prefetch(off, len(p))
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
func (s *fileSet) prefetchSumEdges(c class, lo, hi uint64) error {
	return s.eachRun(c, lo, hi, func(p pair, at place, n int64) error {
		p.sum.prefetch(at.sum, 1)
		p.sum.prefetch(at.sum+n*int64(c.blocks())*sumSize-1, 1)
		return nil
	})
}
