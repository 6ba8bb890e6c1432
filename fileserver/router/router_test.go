package router

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

var (
	ctx  = context.Background()
	root = &fs.Caller{Check: true}
)

// world is a file server on a fake cluster. It is a Source.
type world struct {
	*fs.Server
	t         testing.TB
	store     *fstest.Store
	log       *wal.Writer
	snapshots *fstest.Snapshots
	views     *snapview.Pool
}

func (w *world) Snapshots(ctx context.Context) ([]blockstore.Snapshot, error) {
	return w.views.Snapshots(ctx)
}
func (w *world) At(v blockstore.View) fs.FileSystem { return w.views.At(v) }

var must = expect.NoError

func wantKind(t *testing.T, what string, err error, k errors.Kind) {
	t.Helper()
	if !errors.Is(err, k) {
		t.Errorf("%s: got %v, want %v", what, err, errors.Of(k))
	}
}

// newWorld returns a file system that has one snapshot, "unformatted", from before its root was made.
func newWorld(t testing.TB) *world {
	disk := fstest.NewDisk(1 << 20)
	w := &world{t: t, snapshots: fstest.NewSnapshots(disk), store: disk.Open()}
	w.snapshots.Create("unformatted")
	var err error
	w.Server, err = fs.New(fs.Options{OrphanInterval: -1})
	must(t, err)
	w.views = snapview.NewPool(w.snapshots, snapview.Options{Live: w.Server, CacheBytes: 1 << 20})
	w.log, err = wal.NewWriter(w.store, wal.Options{})
	must(t, err)
	must(t, w.Attach(ctx, fs.Backend{Store: w.store, Clerk: fstest.NewLocks().NewClerk(w.store, w.Server), Log: w.log}))
	t.Cleanup(func() {
		w.views.Close()
		must(t, w.Close(ctx))
		must(t, w.log.Close())
		w.store.Close()
	})
	return w
}

func (w *world) route(subdir string) *Router {
	r, err := New(ctx, w, Options{Subdir: subdir, Tree: DefaultTree, Owner: root})
	must(w.t, err)
	return r
}

func (w *world) write(dir fs.Ino, name, content string) {
	_, h, _, err := w.Create(ctx, root, dir, name, 0o644, syscall.O_WRONLY|syscall.O_TRUNC)
	must(w.t, err)
	_, err = w.Write(ctx, h, []byte(content), 0, fs.WriteOptions{})
	must(w.t, err)
	must(w.t, w.Release(ctx, h))
}

func (w *world) snapshot(name string) {
	must(w.t, w.SyncAll(ctx))
	w.snapshots.Create(name)
}

func walk(t testing.TB, f fs.FileSystem, names ...string) fs.Ino {
	t.Helper()
	at := fs.RootIno
	for _, name := range names {
		e, err := f.Lookup(ctx, root, at, name)
		must(t, err)
		at = e.Attr.Ino
	}
	return at
}

func open(t *testing.T, f fs.FileSystem, names ...string) fs.Handle {
	t.Helper()
	h, _, err := f.Open(ctx, root, walk(t, f, names...), syscall.O_RDONLY)
	must(t, err)
	return h
}

func read(f fs.FileSystem, h fs.Handle) (string, error) {
	buf := make([]byte, 100)
	n, err := f.Read(ctx, h, buf, 0, fs.ReadOptions{})
	return string(buf[:n]), err
}

// list reads a directory one entry at a time, as a kernel with a tiny buffer would.
func list(t *testing.T, f fs.FileSystem, dir fs.Ino) (names []string) {
	t.Helper()
	h, err := f.OpenDir(ctx, root, dir)
	must(t, err)
	for cookie, more := uint64(0), true; more; {
		more = false
		must(t, f.ReadDir(ctx, h, cookie, true, func(d fs.DirEntry) bool {
			names, cookie, more = append(names, d.Name), d.Cookie, true
			return false
		}))
	}
	must(t, f.ReleaseDir(ctx, h))
	return names
}

// knowing is a kernel that has exactly these nodes.
type knowing map[fs.Ino]bool

func (k knowing) Knows(node fs.Ino) bool { return k[node] }

func TestSubdirectoryInSnapshots(t *testing.T) {
	w := newWorld(t)
	w.snapshot("before")
	sub, err := w.Mkdir(ctx, root, fs.RootIno, "sub", 0o755)
	must(t, err)
	w.write(sub.Attr.Ino, "f", "old")
	w.snapshot("after")
	r := w.route("/sub")

	if got := list(t, r, snapshotsNode); !slices.Equal(got, []string{".", "..", "after"}) {
		t.Errorf("the snapshots that have the directory: %q", got)
	}
	_, err = r.Lookup(ctx, root, snapshotsNode, "before")
	wantKind(t, "a snapshot without the directory", err, errors.KindNotExist)
	if got := walk(t, r, "..", ".dfs", "snapshots", "after", "..", "..", "..", ".."); got != fs.RootIno {
		t.Errorf(".. leads to node %#x", got)
	}
	if got, err := read(r, open(t, r, ".dfs", "snapshots", "after", "f")); got != "old" {
		t.Errorf("read %q, %v", got, err)
	}
	if r.Node(sub.Attr.Ino) != fs.RootIno || r.Node(fs.RootIno) == fs.RootIno {
		t.Error("invalidations would reach the wrong node")
	}
}

// TestFsyncOfSubdirectory: an fsync of the mount's root covers files that are not entries of that directory.
func TestFsyncOfSubdirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		_, err := w.Mkdir(ctx, root, fs.RootIno, "sub", 0o755)
		must(t, err)
		r := w.route("/sub")
		_, file, _, err := r.Create(ctx, root, fs.RootIno, "f", 0o644, syscall.O_WRONLY)
		must(t, err)
		must(t, r.SyncAll(ctx))
		_, err = r.Write(ctx, file, []byte("dirty"), 0, fs.WriteOptions{})
		must(t, err)
		before := w.log.Durable()
		top, err := r.OpenDir(ctx, root, fs.RootIno)
		must(t, err)
		must(t, r.FsyncDir(ctx, top))
		if w.log.Durable() == before {
			t.Error("the write is not durable")
		}
	})
}

// TestManySnapshotsAtOnce reads more snapshots at one time than the pool has servers.
func TestManySnapshotsAtOnce(t *testing.T) {
	w := newWorld(t)
	r := w.route("/")
	var readers sync.WaitGroup
	for i := range 24 {
		name := fmt.Sprint("s", i)
		w.write(fs.RootIno, "f", name)
		w.snapshot(name)
		h := open(t, r, ".dfs", "snapshots", name, "f")
		readers.Go(func() {
			for range 50 {
				if got, err := read(r, h); got != name {
					t.Errorf("read %q from %s: %v", got, name, err)
				}
			}
			if err := r.Release(ctx, h); err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
}

func TestRemovedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		r := w.route("/")
		w.write(fs.RootIno, "f", "old")
		w.snapshot("s")
		h := open(t, r, ".dfs", "snapshots", "s", "f")
		w.snapshots.Remove("s")
		time.Sleep(time.Second)
		_, err := read(r, h)
		wantKind(t, "read", err, errors.KindStale)
		must(t, r.Release(ctx, h))
	})
}

// TestNumberIsReusedOnlyWhenForgotten lets the numbers wrap while the kernel still has a removed snapshot.
func TestNumberIsReusedOnlyWhenForgotten(t *testing.T) {
	w := newWorld(t)
	r := w.route("/")
	kernel := knowing{}
	r.SetKernel(kernel)
	replace := func() fs.Ino {
		w.snapshots.Remove("s")
		w.snapshot("s")
		r.snapshots.next = firstSnapshot
		return walk(t, r, ".dfs", "snapshots", "s")
	}
	w.write(fs.RootIno, "f", "")
	first := replace()
	kernel[first] = true
	if replace() == first {
		t.Error("the number of a node that the kernel has was reused")
	}
	delete(kernel, first)
	if replace() != first {
		t.Error("the number of a forgotten snapshot was not reused")
	}
	h := open(t, r, ".dfs", "snapshots", "s", "f")
	if replace() == first {
		t.Error("the number of an open file was reused")
	}
	must(t, r.Release(ctx, h))
	replace()
	if n := len(r.snapshots.byPlace); n != 1 {
		t.Errorf("%d branches are left for one snapshot", n)
	}
}

// BenchmarkGetAttr shows what the router adds to the cheapest call of the live file system.
func BenchmarkGetAttr(b *testing.B) {
	w := newWorld(b)
	for name, f := range map[string]fs.FileSystem{"direct": w.Server, "routed": w.route("/")} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := f.GetAttr(ctx, nil, fs.RootIno); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
