package fs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/internal/pool"
)

// withReaderBehind gives the test a new mount with that link, and a pooled file of 4 MiB.
func withReaderBehind(t *testing.T, link progress.Link, test func(*testing.T, *pooledFile)) {
	withPool(t, 64, 64, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, 16*pieceBytes))
		f.wantPooled(16 * pieceBytes / blockSize)
		reader := f.elsewhere()
		synctest.Wait()
		reader.SetLink(link)
		test(t, reader)
	})
}

// aheadAfter reads the file's nth 128 KiB, and returns how many of the following bytes are cached then.
func (f *pooledFile) aheadAfter(n uint64) (bytes uint64) {
	f.read(f.h, readAheadMin, n*readAheadMin)
	synctest.Wait()
	for f.cur.Load().cache.Has(layout.DataAddr(uint64(f.ino), ((n+1)*readAheadMin+bytes)/blockSize)) {
		bytes += blockSize
	}
	return bytes
}

func TestFarReaderGetsTheHeadAloneAndThenMuch(t *testing.T) {
	withReaderBehind(t, progress.FixedLink{Distance: 20 * time.Millisecond}, func(t *testing.T, f *pooledFile) {
		f.cur.Load().prefetch.budget.note(4<<20, 100*time.Millisecond)
		if first, second := f.aheadAfter(0), f.aheadAfter(1); first != 0 || second < 1<<20 || second > 2<<20 {
			t.Errorf("%d bytes are read ahead, and then %d", first, second)
		}
	})
}

func TestReadAheadYieldsOnASlowLink(t *testing.T) {
	withReaderBehind(t, progress.FixedLink{Distance: 20 * time.Millisecond}, func(t *testing.T, f *pooledFile) {
		f.aheadAfter(0)
		budget := &f.cur.Load().prefetch.budget
		budget.noteLocked(pieceBytes, pieceBytes, 2*time.Second)
		other, _, err := f.Open(ctx, root, f.ino, syscall.O_RDONLY)
		f.must(err)
		f.read(other, blockSize, 15*pieceBytes)
		if ahead := f.aheadAfter(1); ahead > 0 {
			t.Errorf("%d bytes are read ahead beside another reader", ahead)
		}
		time.Sleep(yieldFor)
		if f.aheadAfter(2) == 0 {
			t.Error("the read-ahead has not resumed")
		}
	})
}

func TestLeadFollowsRateAndRoundTrip(t *testing.T) {
	var budget readBudget
	budget.note(8<<20, time.Second/4)
	for roundTrip, want := range map[time.Duration]int{0: 0, time.Second / 8: 12 << 20, time.Second: readAheadFarMax} {
		if got := budget.leadFor(roundTrip); got != want {
			t.Errorf("at %v: %d bytes, want %d", roundTrip, got, want)
		}
	}
}

func TestShortReadsDoNotMakeALinkSlow(t *testing.T) {
	var budget readBudget
	for _, took := range []time.Duration{2 * farTrip, 20 * farTrip} {
		budget.note(64<<10, took)
		if slow := budget.isSlow(farTrip); slow != (took > 2*farTrip) {
			t.Errorf("after a read of %v: slow is %v", took, slow)
		}
	}
}

func TestFirstReadPassesAnotherFilesReadAhead(t *testing.T) {
	withReaderBehind(t, progress.FixedLink{Distance: farTrip}, func(t *testing.T, f *pooledFile) {
		prefetch := &f.cur.Load().prefetch
		defer prefetch.budget.begin(blockSize, 0)(0)
		h, err := f.handles.get(f.h)
		f.must(err)
		for n, want := range []bool{false, true} {
			f.aheadAfter(uint64(n))
			if queues := pool.IsSequential(prefetch.contextFor(ctx, h)); queues != want {
				t.Errorf("read %d joins the pipeline: %v", n, queues)
			}
		}
	})
}
