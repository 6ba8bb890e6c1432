package fs

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
	"dfs/lockserver"
)

func withNearAndFar(t *testing.T, test func(t *testing.T, w *world, near, far *mount)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		near := w.mount(Options{})
		w.link = progress.FixedLink{Distance: 20 * time.Millisecond}
		far := w.mount(Options{})
		synctest.Wait()
		test(t, w, near, far)
	})
}

// fillRoot creates files with long names, so that few of them fill a bucket.
func (m *mount) fillRoot(prefix string, files int) {
	for i := range files {
		_, h := m.create(RootIno, fmt.Sprintf("%s%0200d", prefix, i))
		m.must(m.Release(ctx, h))
	}
}

func TestFarCreateHasItsStocksWhenTheLockArrives(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, _ *world, near, far *mount) {
		ss, id := far.cur.Load(), lockserver.LockID(RootIno)
		if ss.inodes.TryTake() == 0 || ss.space.Blocks.Stock() != 0 {
			t.Error("a new session should have inode numbers, and no blocks")
		}
		near.must(near.clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Exclusive}))
		go far.fillRoot("far", 1)
		synctest.Wait()
		if ss.space.Blocks.Stock() == 0 {
			t.Error("no blocks were reserved during the wait for the directory")
		}
		near.clerk.Unpin(id)
		synctest.Wait()
	})
}

func TestFarOpenFetchesWhatAnUpdateNeeds(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, w *world, near, far *mount) {
		ino, h := near.create(RootIno, "db")
		near.write(h, strings.Repeat("0", 2*blockSize), 0)
		g, _, err := far.Open(ctx, root, ino, syscall.O_RDWR)
		far.must(err)
		synctest.Wait()
		if n := w.reads(func() { far.write(g, "1", 1) }); n != 0 {
			t.Errorf("%d questions to the store after the open", n)
		}
		if got := near.read(h, 3, 0); got != "010" {
			t.Errorf("read %q", got)
		}
	})
}

func TestFarWriterReadsItsDirectoryAtOnce(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, w *world, near, far *mount) {
		far.fillRoot("first", 400)
		near.fillRoot("near", 1)
		const overflowsMax = 12
		if n := w.reads(func() { far.fillRoot("second", 100) }); n > 1+overflowsMax {
			t.Errorf("%d questions to the store", n)
		}
		if got := len(near.names(RootIno)); got != 501 {
			t.Errorf("%d names", got)
		}
	})
}

func TestFarWriterFlushesOnlyWhileContested(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, w *world, near, far *mount) {
		wantFlushes := func(when string, want uint64) {
			before := far.log.Stats().SealedWanted
			far.fillRoot(when, 3*contestedChangesMax+1)
			if got := far.log.Stats().SealedWanted - before; got != want {
				t.Errorf("%s: %d flushes, want %d", when, got, want)
			}
		}
		wantFlushes("alone", 0)
		w.mount(Options{}).names(RootIno)
		wantFlushes("after a reader", 0)
		near.fillRoot("near", 1)
		wantFlushes("after a writer", 3)
		time.Sleep(contestedFor)
		wantFlushes("later", 0)
	})
}

func TestFarWriterAsksForItsLockBackExclusive(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, _ *world, near, far *mount) {
		far.store.Hold(true)
		far.fillRoot("far", 1)
		go near.fillRoot("near", 1)
		synctest.Wait()
		go far.attr(RootIno)
		synctest.Wait()
		far.store.Hold(false)
		time.Sleep(time.Second)
		if mode := far.clerk.Held(lockserver.LockID(RootIno)); mode != lockserver.Exclusive {
			t.Errorf("a request during the revoke got mode %d", mode)
		}
	})
}
