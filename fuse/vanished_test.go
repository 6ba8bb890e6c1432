package fuse

import (
	"context"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
)

const fleetingFirst = 101

// fleetingFS has another file under its one name at each look; only one that is open is still there afterwards.
type fleetingFS struct {
	*fakeFS
	lockTakes  time.Duration // an Open with less time than this fails
	againTakes time.Duration // the second Lookup, which is the first after an ESTALE

	last    atomic.Uint64
	open    atomic.Uint64
	handles atomic.Int64
}

func (f *fleetingFS) Lookup(context.Context, *fs.Caller, fs.Ino, string) (fs.Entry, error) {
	ino := f.last.Add(1)
	if ino == fleetingFirst+1 {
		time.Sleep(f.againTakes)
	}
	return fs.Entry{Attr: fs.Attr{Ino: fs.Ino(ino), Mode: syscall.S_IFREG | 0o644, Nlink: 1}}, nil
}

func (f *fleetingFS) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	if ino == fs.RootIno {
		return f.fakeFS.GetAttr(ctx, c, ino)
	}
	if uint64(ino) != f.open.Load() {
		return fs.Entry{}, errors.Of(errors.KindStale)
	}
	return fs.Entry{Attr: fs.Attr{Ino: ino, Mode: syscall.S_IFREG | 0o644, Size: 42}}, nil
}

func (f *fleetingFS) Open(ctx context.Context, _ *fs.Caller, ino fs.Ino, _ uint32) (fs.Handle, fs.OpenInfo, error) {
	if end, bounded := ctx.Deadline(); bounded && time.Until(end) < f.lockTakes {
		return 0, fs.OpenInfo{}, context.DeadlineExceeded
	}
	if uint64(ino)%3 == 0 { // removed before it could be opened
		return 0, fs.OpenInfo{}, errors.Of(errors.KindStale)
	}
	f.open.Store(uint64(ino))
	f.handles.Add(1)
	return fs.Handle(ino), fs.OpenInfo{}, nil
}

func (f *fleetingFS) Release(context.Context, fs.Handle) error {
	f.handles.Add(-1)
	return nil
}

// TestVanished: a name that others replace all the time can be asked about, as on a local file system.
// The kernel retries a call only once after ESTALE, so the mount keeps the file of the second lookup open for a moment.
func TestVanished(t *testing.T) {
	for _, c := range []struct {
		name  string
		stats int
		fs    *fleetingFS
	}{
		{"plain", 10, &fleetingFS{}},
		{"the lock is slow to come", 10, &fleetingFS{lockTakes: 200 * time.Millisecond}},
		{"a lookup is slow", 1, &fleetingFS{againTakes: keepFor}},
		{"more files than are kept", keepMax, &fleetingFS{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			runtime.LockOSThread() // one task
			defer runtime.UnlockOSThread()
			f := c.fs
			f.fakeFS = &fakeFS{}
			f.last.Store(fleetingFirst - 1)
			m := mountFakeWith(t, f, Options{})
			for range c.stats {
				if st := lstat(t, filepath.Join(m.Dir(), "busy")); st.Size != 42 {
					t.Fatalf("size %d, want that of a file that was there", st.Size)
				}
			}
			for end := time.Now().Add(time.Minute); f.handles.Load() != 0; time.Sleep(10 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("%d more files were opened than closed", f.handles.Load())
				}
			}
		})
	}
}
