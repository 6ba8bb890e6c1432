package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
)

// swappingFS has two directories, "from" and "to", which another mount exchanges before every lookup unless they are held.
type swappingFS struct {
	*raceFS
	holds    atomic.Int32
	swaps    atomic.Uint64
	released chan struct{}
}

func (f *swappingFS) HoldNames(context.Context, fs.Ino, fs.Ino) (func(), error) {
	f.holds.Add(1)
	return func() {
		if f.holds.Add(-1) == 0 {
			f.released <- struct{}{}
		}
	}, nil
}

func (f *swappingFS) Lookup(_ context.Context, _ *fs.Caller, _ fs.Ino, name string) (fs.Entry, error) {
	if f.holds.Load() == 0 {
		f.swaps.Add(1)
	}
	which := f.swaps.Load()
	if name == "to" {
		which++
	}
	return fs.Entry{Attr: fs.Attr{Ino: fs.Ino(1005 + which%2), Mode: unix.S_IFDIR | 0o755, Nlink: 2}}, nil
}

// TestSecondPassIsHeld: the kernel does not find one directory under both names, for which it would report a rename as done. The hold ends, also
// where the kernel answers by itself.
func TestSecondPassIsHeld(t *testing.T) {
	for flags, want := range map[uint]error{0: unix.ENOENT, unix.RENAME_EXCHANGE: unix.ENOENT, unix.RENAME_NOREPLACE: unix.EEXIST} {
		f := &swappingFS{raceFS: &raceFS{fakeFS: &fakeFS{}}, released: make(chan struct{}, 4)}
		dir := mountFakeWith(t, f, Options{}).Dir()
		if err := unix.Renameat2(unix.AT_FDCWD, filepath.Join(dir, "from"), unix.AT_FDCWD, filepath.Join(dir, "to"), flags); err != want { // ENOENT: the RENAME's answer
			t.Fatalf("flags %d: %v, want %v", flags, err, want)
		}
		<-f.released
	}
}
