package fuse

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fuse/internal/dcache"
	"dfs/tests/support/machine"
)

// stableFS is a fakeFS whose directory last changed long ago, and whose mtime never changes. The directory lists one
// name, which is the version. MKDIR and RENAME wait for proceed, as they would for a lock that another mount wants.
type stableFS struct {
	*fakeFS
	lookups, listings, readlinks atomic.Int32
	handles                      atomic.Uint64
	waiting                      chan struct{}
	proceed                      chan struct{}
}

// The inodes of the names "link" and "dir".
const stableLink, stableDir = 2000, 2001

func mountStable(t *testing.T) (*stableFS, *Mount) {
	machine.Need(t, machine.Root) // only root's mounts cache names for long
	f := &stableFS{fakeFS: &fakeFS{perName: true}, waiting: make(chan struct{}, 64), proceed: make(chan struct{})}
	return f, mountFakeWith(t, f, Options{})
}

func (f *stableFS) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	e, err := f.fakeFS.GetAttr(ctx, c, ino)
	e.Attr.Mtime, e.Attr.Ctime = time.Unix(1, 0), time.Unix(1+int64(e.Attr.Size), 0)
	switch ino {
	case stableLink:
		e.Attr.Mode, e.Attr.Size = syscall.S_IFLNK|0o777, 1
	case stableDir:
		e.Attr.Mode = syscall.S_IFDIR | 0o755
	}
	return e, err
}

func (f *stableFS) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	f.lookups.Add(1)
	switch name {
	case "link":
		return f.GetAttr(ctx, c, stableLink)
	case "dir":
		return f.GetAttr(ctx, c, stableDir)
	}
	return f.fakeFS.Lookup(ctx, c, dir, name)
}

func (f *stableFS) Readlink(context.Context, *fs.Caller, fs.Ino) (string, error) {
	f.readlinks.Add(1)
	return "5", nil
}

func (f *stableFS) Mkdir(context.Context, *fs.Caller, fs.Ino, string, uint32) (fs.Entry, error) {
	f.waiting <- struct{}{}
	<-f.proceed
	return fs.Entry{Attr: fs.Attr{Ino: fs.Ino(5000 + f.handles.Add(1)), Mode: syscall.S_IFDIR | 0o755, Nlink: 2}}, nil
}

func (f *stableFS) Rename(context.Context, *fs.Caller, fs.Ino, string, fs.Ino, string, uint32) error {
	f.waiting <- struct{}{}
	<-f.proceed
	return nil
}

func (f *stableFS) OpenDir(context.Context, *fs.Caller, fs.Ino) (fs.Handle, error) {
	return fs.Handle(f.handles.Add(1)), nil
}

func (f *stableFS) ReleaseDir(context.Context, fs.Handle) error { return nil }

func (f *stableFS) ReadDir(_ context.Context, _ fs.Handle, cookie uint64, _ bool, yield func(fs.DirEntry) bool) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if cookie == 0 {
		f.listings.Add(1)
		yield(fs.DirEntry{Name: fmt.Sprint(f.version), Ino: 1000, Type: syscall.S_IFREG, Cookie: 1})
	}
	return nil
}

// revokeRoot changes the directory as another mount would.
func (f *stableFS) revokeRoot(m *Mount) {
	f.revoke(func() {
		m.conn.DropNames(fs.RootIno)
		m.conn.DropAttr(fs.RootIno)
	})
}

func TestStableNamesStayCached(t *testing.T) {
	f, m := mountStable(t)
	path := filepath.Join(m.Dir(), "5")
	lstat(t, path)
	time.Sleep(dcache.NameTimeoutMin + dcache.ArrivalSlack)
	lstat(t, path)
	if n := f.lookups.Load(); n != 1 {
		t.Errorf("%d lookups of a name in a stable directory, want 1", n)
	}
	f.revokeRoot(m)
	if st := lstat(t, path); st.Ino != 1001 {
		t.Errorf("inode %d after a revoke, want 1001", st.Ino)
	}
}

// TestGate revokes a directory whose kernel lock is held by a waiting request, with more tasks queued for that lock.
// The revoke must end although the names stay valid, no task may use those names, and the queued tasks must finish.
func TestGate(t *testing.T) {
	f, m := mountStable(t)
	path := filepath.Join(m.Dir(), "5")
	lstat(t, path)
	var tasks sync.WaitGroup
	for i := range 3 {
		tasks.Go(func() {
			if err := os.Mkdir(filepath.Join(m.Dir(), fmt.Sprint("new", i)), 0o755); err != nil {
				t.Error(err)
			}
		})
	}
	<-f.waiting
	f.revokeRoot(m)
	if m.conn.cache.Gate(uint64(fs.RootIno)) == nil {
		t.Error("the revoke waited until the names had run out")
	}
	ranOut := time.After(f.LeaseLeft() * 9 / 10)
	tasks.Go(func() {
		if st := lstat(t, path); st.Ino != 1001 {
			t.Errorf("inode %d behind the gate, want 1001", st.Ino)
		}
	})
	time.Sleep(2 * restartAfter) // lets a stat that is not delayed see the old name
	close(f.proceed)
	tasks.Wait()
	select {
	case <-ranOut:
		t.Error("the gate stayed closed until the names had run out")
	default:
	}
}

// TestRenameBehindGate: the kernel moves an outdated entry to the new name, which must not stay valid.
func TestRenameBehindGate(t *testing.T) {
	f, m := mountStable(t)
	from, to := filepath.Join(m.Dir(), "5"), filepath.Join(m.Dir(), "dir", "new")
	lstat(t, from)
	renamed := make(chan error)
	go func() { renamed <- unix.Rename(from, to) }()
	<-f.waiting
	f.revokeRoot(m)
	close(f.proceed)
	if err := <-renamed; err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(to); !os.IsNotExist(err) { // a stableFS has no such name
		t.Errorf("the moved entry was used without a lookup: %v", err)
	}
}

func TestCachedListing(t *testing.T) {
	f, m := mountStable(t)
	open := func() *os.File {
		d, err := os.Open(m.Dir())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = d.Close() })
		return d
	}
	expect := func(when string, d *os.File, name string, listings int32) {
		t.Helper()
		if _, err := d.Seek(0, 0); err != nil {
			t.Fatal(err)
		}
		if names, err := d.Readdirnames(-1); err != nil || !slices.Equal(names, []string{name}) {
			t.Errorf("%s: listed %q, %v; want %q", when, names, err, name)
		}
		if n := f.listings.Swap(0); n != listings {
			t.Errorf("%s: the file system listed the directory %d times, want %d", when, n, listings)
		}
	}
	old := open()
	expect("at first", old, "0", 1)
	expect("through a second handle", open(), "0", 0)
	f.revokeRoot(m)
	expect("through a new handle after a revoke", open(), "1", 1)
	expect("through an old handle after a revoke", old, "1", 1)
	f.mu.Lock()
	f.version++
	f.mu.Unlock()
	expect("through an old handle after a second change", old, "2", 1)
}

func TestCachedSymlink(t *testing.T) {
	f, m := mountStable(t)
	for range 3 {
		if target, err := os.Readlink(filepath.Join(m.Dir(), "link")); err != nil || target != "5" {
			t.Fatalf("target %q, %v", target, err)
		}
	}
	if n := f.readlinks.Load(); n != 1 {
		t.Errorf("%d READLINK requests, want 1", n)
	}
}
