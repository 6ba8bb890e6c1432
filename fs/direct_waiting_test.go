package fs

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/tests/support/fstest"
)

// These tests run on a simulated clock, with a link of 200 Mbit/s.
const (
	linkBytesPerSecond = 24e6
	fastDisk, slowDisk = 5 * time.Millisecond, 150 * time.Millisecond
	writeTime          = 100 * time.Microsecond
	waitMax            = 300 * time.Millisecond
)

// uploads are four streams that fill the link.
type uploads struct {
	files   []Ino
	written atomic.Int64
	stopped atomic.Bool
	writers sync.WaitGroup
}

// besideUploads runs a test once the uploads have filled the queue.
func besideUploads(t *testing.T, diskTime time.Duration, writeBytes int, test func(*testing.T, *pooledFile, *uploads)) {
	withPool(t, 1<<16, 1<<16, func(t *testing.T, f *pooledFile) {
		synctest.Wait()
		f.pool.SetSpeed(fstest.Speed{LinkBytesPerSecond: linkBytesPerSecond, DiskTime: diskTime})
		u, data := &uploads{}, make([]byte, writeBytes)
		for i := range 4 {
			ino, h := f.create(RootIno, strconv.Itoa(i))
			u.files = append(u.files, ino)
			u.writers.Go(func() {
				for off := 0; !u.stopped.Load(); off += writeBytes {
					if _, err := f.Write(ctx, h, data, uint64(off), WriteOptions{}); err != nil {
						t.Error(err)
						return
					}
					u.written.Add(int64(writeBytes))
					// Without this, batches would start at one instant, and the scheduler could send the oldest last.
					time.Sleep(writeTime + time.Duration(i)*time.Microsecond)
				}
			})
		}
		defer u.writers.Wait()
		defer u.stopped.Store(true)
		time.Sleep(time.Second)
		test(t, f, u)
	})
}

// linkShare returns the part of the link that the uploads use during the next seconds.
func (u *uploads) linkShare() float64 {
	const period = 3 * time.Second
	before := u.written.Load()
	time.Sleep(period)
	return float64(u.written.Load()-before) / period.Seconds() / linkBytesPerSecond
}

func forEachWriteSize(t *testing.T, test func(*testing.T, *pooledFile, *uploads)) {
	for _, writeBytes := range []int{1 << 20, 16 << 10, 10_000} {
		t.Run(strconv.Itoa(writeBytes), func(t *testing.T) { besideUploads(t, fastDisk, writeBytes, test) })
	}
}

func TestPoolASaveWaitsForAShortQueue(t *testing.T) {
	forEachWriteSize(t, func(t *testing.T, f *pooledFile, _ *uploads) {
		start := time.Now()
		f.must(f.put(0, 20<<10))
		f.must(f.Fsync(ctx, f.h, false))
		if took := time.Since(start); took > waitMax {
			t.Errorf("the save took %v", took)
		}
		f.elsewhere().verify()
	})
}

func TestPoolStreamsOfSmallWritesSkipTheLogInAFullQueue(t *testing.T) {
	besideUploads(t, fastDisk, 16<<10, func(t *testing.T, f *pooledFile, _ *uploads) {
		before := f.DirectWrites()
		time.Sleep(time.Second)
		after := f.DirectWrites()
		logged, pooled := after.Logged-before.Logged, after.Pooled-before.Pooled
		if pooled == 0 || logged > pooled/50 {
			t.Errorf("%d writes have gone through the log, and %d to the pool", logged, pooled)
		}
	})
}

func TestPoolAListingCostsOneFlush(t *testing.T) {
	forEachWriteSize(t, func(t *testing.T, f *pooledFile, u *uploads) {
		other := f.w.mount(Options{})
		start, written := time.Now(), u.written.Load()
		loggedBefore := f.log.Stats().RecordBytes
		var listed int64
		for _, ino := range u.files {
			e, err := other.GetAttr(ctx, root, ino)
			other.must(err)
			listed += int64(e.Attr.Size)
			time.Sleep(time.Millisecond) // ls prints a line
		}
		if took := time.Since(start); took > waitMax || listed < written {
			t.Errorf("after %v the listing shows %d of %d bytes", took, listed, written)
		}
		if logged := f.log.Stats().RecordBytes - loggedBefore; logged > pieceBytes {
			t.Errorf("%d bytes have gone through the log", logged)
		}
	})
}

func TestPoolRevokesDoNotStarveTheStreams(t *testing.T) {
	besideUploads(t, fastDisk, 1<<20, func(t *testing.T, f *pooledFile, u *uploads) {
		other, before := f.w.mount(Options{}), u.written.Load()
		for start, i := time.Now(), 0; time.Since(start) < time.Second; i++ {
			ino, h := f.create(RootIno, "thumbnail"+strconv.Itoa(i))
			f.write(h, string(make([]byte, 100<<10)), 0)
			_, err := other.GetAttr(ctx, root, ino)
			other.must(err)
		}
		if share := float64(u.written.Load()-before) / linkBytesPerSecond; share < 0.5 {
			t.Errorf("the uploads use %.2f of the link", share)
		}
	})
}

// A queue of fixed depth would use less than half of the link with the slow disk.
func TestPoolTheQueueFillsTheLinkWithAnyDisk(t *testing.T) {
	for _, diskTime := range []time.Duration{fastDisk, slowDisk} {
		besideUploads(t, diskTime, 1<<20, func(t *testing.T, _ *pooledFile, u *uploads) {
			if share := u.linkShare(); share < 0.8 {
				t.Errorf("with syncs of %v the uploads use %.2f of the link", diskTime, share)
			}
		})
	}
}

func TestPoolTheQueueFillsTheLinkWithAWideStripe(t *testing.T) {
	besideUploads(t, fastDisk, 1<<20, func(t *testing.T, f *pooledFile, u *uploads) {
		f.pool.SetSpeed(fstest.Speed{LinkBytesPerSecond: linkBytesPerSecond, LinksTime: 150 * time.Millisecond, Disks: 6})
		if share := u.linkShare(); share < 0.8 {
			t.Errorf("the uploads use %.2f of the link", share)
		}
	})
}

// The kernel cannot invalidate a page while a write has it locked.
func TestPoolARevokeMayWaitForAPausedWrite(t *testing.T) {
	withStream(t, func(t *testing.T, f *pooledFile) {
		kernel := &hook{f: func() {}}
		f = f.on(f.w.mount(Options{ReserveBatch: 64, Invalidator: kernel}))
		synctest.Wait()
		f.stream(0, 2<<20, 1<<20)
		var once sync.Once
		kernel.f = func() { once.Do(func() { f.stream(2<<20, 2<<20+1000, 1000) }) }

		e, err := f.w.mount(Options{}).GetAttr(ctx, root, f.ino)
		f.must(err)
		if e.Attr.Size != 2<<20+1000 {
			t.Errorf("the size is %d", e.Attr.Size)
		}
	})
}
