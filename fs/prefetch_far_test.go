package fs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
)

const farTrip = 20 * time.Millisecond

// delayedClerk takes a round trip for each request that needs the leader.
type delayedClerk struct{ *fstest.Clerk }

func (c delayedClerk) travel(ctx context.Context, reqs ...lockserver.Request) error {
	if slices.ContainsFunc(reqs, func(r lockserver.Request) bool { return c.Held(r.ID) < r.Mode }) {
		time.Sleep(farTrip)
	}
	return ctx.Err()
}

func (c delayedClerk) Acquire(ctx context.Context, reqs ...lockserver.Request) error {
	if err := c.travel(ctx, reqs...); err != nil {
		return err
	}
	return c.Clerk.Acquire(ctx, reqs...)
}

func (c delayedClerk) AcquireReading(ctx context.Context, r lockserver.Request,
	spans ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	if err := c.travel(ctx, r); err != nil {
		return nil, err
	}
	return c.Clerk.AcquireReading(ctx, r, spans...)
}

func (c delayedClerk) Prefetch(ctx context.Context, mode lockserver.Mode, ids []lockserver.LockID) {
	if slices.ContainsFunc(ids, func(id lockserver.LockID) bool { return c.Held(id) < mode }) {
		time.Sleep(farTrip)
	}
	c.Clerk.Prefetch(ctx, mode, ids)
}

// delayedStore takes a round trip for each read, which it serves before a grant of the same moment.
type delayedStore struct{ blockstore.Store }

func (s delayedStore) Read(ctx context.Context, spans []blockstore.ReadSpan,
	index uint64) ([]blockstore.ReadResult, uint64, error) {
	defer time.Sleep(farTrip)
	return s.Store.Read(ctx, spans, index)
}

func (s delayedStore) Presence(ctx context.Context, span blockstore.ReadSpan, index uint64) ([]byte, uint64, error) {
	defer time.Sleep(farTrip)
	return s.Store.Presence(ctx, span, index)
}

// delayedMount returns a mount that has only the root cached. The test runs in virtual time.
func (w *world) delayedMount(o Options) *mount {
	o.NoAtime = true
	m := w.mount(o)
	m.attr(RootIno)
	synctest.Wait()
	m.decorate(delayedStore{m.store}, delayedClerk{m.clerk})
	return m
}

func wantTripsAtMost(t *testing.T, most int, what string, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if trips := int(time.Since(began) / farTrip); trips > most {
		t.Errorf("%s took %d round trips, want at most %d", what, trips, most)
	}
}

// agedDir makes a directory whose inode number is far from those of all earlier ones.
func (m *mount) agedDir(parent Ino, name string) Ino {
	for range 128 {
		_, err := m.cur.Load().inodes.Take(ctx)
		m.must(err)
	}
	e, err := m.Mkdir(ctx, root, parent, name, 0o755)
	m.must(err)
	return e.Attr.Ino
}

func (m *mount) addFiles(dir Ino, count int) (files []smallFile) {
	for i := range count {
		f := smallFile{dir: dir, name: fmt.Sprintf("file%04d", i)}
		var h Handle
		f.ino, h = m.create(dir, f.name)
		m.write(h, f.content(), 0)
		m.must(m.Release(ctx, h))
		files = append(files, f)
	}
	return files
}

func TestEachStepOfAPathTakesOneTripFromAfar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const depth = 8
		w := newWorld(t, 1<<20)
		creator, dir := w.mount(Options{}), RootIno
		for level := range depth {
			dir = creator.agedDir(dir, "sub")
			creator.addFiles(dir, level%2*250) // so many names need buckets
		}
		creator.must(creator.SyncAll(ctx))
		creator.clerk.End(nil)
		m := w.delayedMount(Options{})
		wantTripsAtMost(t, depth+1, "the path", func() {
			dir = RootIno
			for range depth {
				dir = m.lookup(dir, "sub").Attr.Ino
			}
			m.attr(m.lookup(dir, "file0200").Attr.Ino)
		})
	})
}

func TestSmallFileComesWithItsLookupFromAfar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		creator, content := w.mount(Options{}), strings.Repeat("note", 1500)
		_, written := creator.create(RootIno, "f")
		creator.write(written, content, 0)
		creator.must(creator.SyncAll(ctx))
		m := w.delayedMount(Options{})
		var h Handle
		wantTripsAtMost(t, 1, "the lookup and the read", func() {
			h, _ = m.open(m.lookup(RootIno, "f").Attr.Ino, syscall.O_RDONLY)
			if m.read(h, 3*blockSize, 0) != content {
				t.Error("the file has other contents")
			}
		})
		creator.write(written, "more", 2*blockSize)
		if got := m.read(h, blockSize, 2*blockSize); got != "more" {
			t.Errorf("read %q from a block that was beyond the end", got)
		}
	})
}

// The read that travels beside the request for the locks comes before their holder's flush.
func TestListingFromAfarSeesUnflushedChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		writer := w.mount(Options{})
		file := smallFiles(writer, 1, 1)[0]
		m := w.delayedMount(Options{})
		m.attr(file.dir)
		var listing sync.WaitGroup
		listing.Go(func() { m.listAll(file.dir) })
		synctest.Wait()
		h, _ := writer.open(file.ino, syscall.O_WRONLY)
		writer.write(h, "x", blockSize)
		listing.Wait()
		wantTripsAtMost(t, 0, "a stat after the listing", func() {
			if size := m.attr(file.ino).Size; size != blockSize+1 {
				t.Errorf("the size is %d after another mount has appended a byte to %d", size, blockSize)
			}
		})
	})
}

// The fake pool has no delay, so only the trips before the data count.
func TestPoolMapComesWithItsInodeFromAfar(t *testing.T) {
	for _, isListed := range []bool{false, true} {
		withMoved(t, func(t *testing.T, f *pooledFile) {
			f.create(RootIno, "sibling")
			f.close()
			f.clerk.End(nil)
			m := f.w.delayedMount(Options{})
			if isListed {
				m.listAll(RootIno)
				time.Sleep(2 * farTrip)
			}
			m.lookup(RootIno, "f")
			wantTripsAtMost(t, 0, fmt.Sprint("the first read and a search for a hole, listed: ", isListed), func() {
				h, _ := m.open(f.ino, syscall.O_RDONLY)
				if m.read(h, len(f.data), 0) != string(f.data) {
					t.Error("the file has other contents")
				}
				hole, err := m.Seek(ctx, h, 0, unix.SEEK_HOLE)
				if size := m.attr(f.ino).Size; err != nil || hole != size {
					t.Errorf("a file of %d bytes has a hole at %d (%v)", size, hole, err)
				}
			})
		})
	}
}

func TestCoherenceFromAfar(t *testing.T) {
	t.Run("a change during a prefetch", TestChangeDuringPrefetch)
	t.Run("few misses", TestFewMissesRevokeNoSiblings)
	t.Run("two servers", TestTwoServers)
	t.Run("a concurrent tree", TestConcurrentTree)
}
