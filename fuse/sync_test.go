package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
)

// syncingFS is fakeFS with files that can be written, and counts what makes them durable.
type syncingFS struct {
	fakeFS
	direct bool
	short  bool // a write ends after one byte
	fsyncs atomic.Int64
}

func (f *syncingFS) Open(context.Context, *fs.Caller, fs.Ino, uint32) (fs.Handle, fs.OpenInfo, error) {
	return 1, fs.OpenInfo{DirectIO: f.direct}, nil
}
func (f *syncingFS) Flush(context.Context, fs.Handle, uint64) error { return nil }
func (f *syncingFS) Release(context.Context, fs.Handle) error       { return nil }

func (f *syncingFS) Read(context.Context, fs.Handle, []byte, uint64, fs.ReadOptions) (int, error) {
	return 0, nil
}

func (f *syncingFS) Write(_ context.Context, _ fs.Handle, _ []byte, off uint64, _ fs.WriteOptions) (uint64, error) {
	if f.short {
		return 0, &fs.ShortWrite{Done: 1}
	}
	return off, nil
}

func (f *syncingFS) Fsync(context.Context, fs.Handle, bool) error {
	f.fsyncs.Add(1)
	return nil
}

// TestWriteSyncs: a write that is to be durable is, whether it goes through the kernel's pages, behind which the kernel asks for it, or past them.
func TestWriteSyncs(t *testing.T) {
	for _, c := range []struct {
		name          string
		direct, short bool
		mount         uintptr
		flags         int
		want          bool
	}{
		{"cached", false, false, 0, 0, false},
		{"cached, RWF_DSYNC", false, false, 0, unix.RWF_DSYNC, true},
		{"direct", true, false, 0, 0, false},
		{"direct, RWF_DSYNC", true, false, 0, unix.RWF_DSYNC, true},
		{"direct, RWF_SYNC", true, false, 0, unix.RWF_SYNC, true},
		{"direct, short, RWF_DSYNC", true, true, 0, unix.RWF_DSYNC, true},
		{"direct, sync", true, false, unix.MS_SYNCHRONOUS, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &syncingFS{direct: c.direct, short: c.short}
			m := mountFakeWith(t, f, Options{MountFlags: c.mount})
			fd, err := unix.Open(filepath.Join(m.Dir(), "7"), unix.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer unix.Close(fd)
			if _, err := unix.Pwritev2(fd, [][]byte{[]byte("xyz")}, 0, c.flags); err != nil {
				t.Fatal(err)
			}
			if got := f.fsyncs.Load(); (got > 0) != c.want {
				t.Errorf("%d times made durable, want that: %v", got, c.want)
			}
		})
	}
}
