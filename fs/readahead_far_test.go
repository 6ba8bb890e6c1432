package fs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/pool"
)

// kernelRead is the size of the kernel's reads in a long run.
const kernelRead = 128 << 10

// withReaderBehind gives the test a new mount with that link, and a pooled file of 4 MiB.
func withReaderBehind(t *testing.T, link progress.Link, test func(*testing.T, *pooledFile)) {
	withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, 16*pieceBytes))
		f.wantPooled(16 * pieceBytes / blockSize)
		reader := f.elsewhere()
		synctest.Wait()
		reader.opts.Link = link
		test(t, reader)
	})
}

// aheadAfter reads the file's nth 128 KiB, and returns how many of the following bytes are cached then.
func (f *pooledFile) aheadAfter(n uint64) (bytes uint64) {
	f.read(f.h, kernelRead, n*kernelRead)
	synctest.Wait()
	for f.cur.Load().cache.Has(layout.DataAddr(uint64(f.ino), ((n+1)*kernelRead+bytes)/blockSize)) {
		bytes += blockSize
	}
	return bytes
}

func TestFarReaderGetsTheHeadAloneAndThenMuch(t *testing.T) {
	withReaderBehind(t, progress.FixedLink{Distance: 20 * time.Millisecond}, func(t *testing.T, f *pooledFile) {
		f.cur.Load().prefetch.Budget.Begin(4<<20)(4<<20, 100*time.Millisecond)
		if first, second := f.aheadAfter(0), f.aheadAfter(1); first != 0 || second < 1<<20 || second > 2<<20 {
			t.Errorf("%d bytes are read ahead, and then %d", first, second)
		}
	})
}

func TestReadAheadYieldsOnASlowLink(t *testing.T) {
	withReaderBehind(t, progress.FixedLink{Distance: 20 * time.Millisecond}, func(t *testing.T, f *pooledFile) {
		f.aheadAfter(0)
		f.cur.Load().prefetch.Budget.Begin(pieceBytes)(pieceBytes, 2*time.Second)
		other, _, err := f.Open(ctx, root, f.ino, syscall.O_RDONLY)
		f.must(err)
		f.read(other, blockSize, 15*pieceBytes)
		if ahead := f.aheadAfter(1); ahead > 0 {
			t.Errorf("%d bytes are read ahead beside another reader", ahead)
		}
		time.Sleep(2 * time.Second)
		if f.aheadAfter(2) == 0 {
			t.Error("the read-ahead has not resumed")
		}
	})
}

func TestFirstReadPassesAnotherFilesReadAhead(t *testing.T) {
	withReaderBehind(t, progress.FixedLink{Distance: farTrip}, func(t *testing.T, f *pooledFile) {
		ss := f.cur.Load()
		ss.prefetch.Budget.ReadsAhead.Add(1)
		l, err := ss.nodes.lockSingle(ctx, shared(uint64(f.ino)))
		f.must(err)
		defer ss.nodes.unlockSingle(l)
		var reader prefetch.Reader
		for n, want := range []bool{false, true} {
			read, err := ss.prefetch.LoadForRead(ctx, l.n, &reader, uint64(n)*kernelRead, uint64(n+1)*kernelRead)
			f.must(err)
			if queues := read.Pattern == pool.Sequential; queues != want {
				t.Errorf("read %d joins the pipeline: %v", n, queues)
			}
		}
	})
}
