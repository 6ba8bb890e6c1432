package fs

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/lockserver"
)

// eachPageSize runs a test with the page sizes of arm64 kernels.
func eachPageSize(t *testing.T, test func(t *testing.T, pageBytes int)) {
	for _, pageBytes := range []int{4 << 10, 16 << 10, 64 << 10} {
		t.Run(fmt.Sprint(pageBytes), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, pageBytes) }) })
	}
}

// firstPageLock is a kernel whose invalidations wait while the first page is locked.
type firstPageLock struct {
	usualKernel
	pageBytes uint64
	locked    atomic.Bool
	unlocked  chan struct{}
}

func (k *firstPageLock) DropData(_ Ino, off, _ uint64) {
	if off < k.pageBytes && k.locked.Load() {
		<-k.unlocked
	}
}
func (*firstPageLock) DropAttr(Ino)  {}
func (*firstPageLock) DropNames(Ino) {}

func lockFirstPage(pageBytes int) *firstPageLock {
	k := &firstPageLock{pageBytes: uint64(pageBytes), unlocked: make(chan struct{})}
	k.locked.Store(true)
	return k
}

// TestSmallWriteBesideRevoke: a write of 100 bytes keeps its whole page locked while it waits for the Exclusive lock. The
// revoke of the Shared lock must skip all of that page.
func TestSmallWriteBesideRevoke(t *testing.T) {
	eachPageSize(t, func(t *testing.T, pageBytes int) {
		w, k := newWorld(t, 1<<20), lockFirstPage(pageBytes)
		defer close(k.unlocked)
		k.locked.Store(false)
		a, b := w.mount(Options{Invalidator: k, PageBytes: pageBytes}), w.mount(Options{})
		ino, h := a.create(RootIno, "f")
		a.write(h, "old", 0)
		id := lockserver.LockID(ino)
		b.must(b.clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Shared}))
		a.nodeOf(ino).kernel.NotePages()
		k.locked.Store(true)
		written, prepared := make(chan error), make(chan struct{})
		go func() {
			_, err := a.Write(ctx, h, make([]byte, 100), 200, WriteOptions{})
			written <- err
		}()
		synctest.Wait()
		go func() {
			defer close(prepared)
			a.PrepareRevoke(id, lockserver.None)
		}()
		select {
		case <-prepared:
		case <-time.After(time.Second):
			t.Error("the revoke waits for the page that the write has locked")
		}
		b.clerk.Unpin(id)
		a.must(<-written)
	})
}

// TestZeroedTailFillsThePage: the kernel zeroes a written-back page from its old size to the end of the page. None of
// those zeros may replace what another mount has added.
func TestZeroedTailFillsThePage(t *testing.T) {
	eachPageSize(t, func(t *testing.T, pageBytes int) {
		k := lockFirstPage(pageBytes)
		defer close(k.unlocked)
		m := newWorld(t, 1<<20).mount(Options{Invalidator: k, PageBytes: pageBytes})
		_, h := m.create(RootIno, "f")
		added := strings.Repeat("a", pageBytes-3)
		m.write(h, "old"+added, 0)
		for _, page := range []string{"Old", "OLd" + string(make([]byte, len(added)))} {
			_, err := m.Write(ctx, h, []byte(page), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
			m.must(err)
		}
		if got := m.read(h, pageBytes, 0); got != "OLd"+added {
			t.Errorf("the file begins with %q, and has %d zeros", got[:3], strings.Count(got, "\x00"))
		}
	})
}
