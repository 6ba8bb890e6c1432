package fs

import (
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/internal/base/errors"
)

// A call waits while the session ends and loses the two pieces before it. It must add nothing behind them.
func TestNothingFollowsLostWrites(t *testing.T) {
	const end = 3 * pieceBytes
	write := func(f *pooledFile) error { return f.put(end, pieceBytes) }
	copyRange := func(f *pooledFile) error {
		_, err := f.CopyRange(ctx, nil, f.h, 0, f.h, end, pieceBytes)
		return err
	}
	allocate := func(f *pooledFile) error { return f.Allocate(ctx, nil, f.h, end, pieceBytes, 0) }
	extend := func(f *pooledFile) error {
		_, err := f.SetAttr(ctx, root, f.ino, f.h, SetAttr{Size: new(uint64(end))})
		return err
	}
	for name, calls := range map[string][]func(*pooledFile) error{
		"write":                           {write},
		"write after a short count":       {write, write},
		"copy that falls back to a write": {copyRange, copyRange, copyRange, write},
		"fallocate":                       {allocate},
		"ftruncate":                       {extend},
	} {
		for _, pooled := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := fileWithUnsavedTail(t, pooled)
				open, err := f.handles.get(f.h)
				f.must(err)
				f.clerk.End(errors.Of(errors.KindSessionEnded))
				open.lost = lossNone // the call begins before SessionEnded has reached its descriptor
				result := make(chan error)
				go func() { result <- calls[0](f) }()
				synctest.Wait()
				open.sessionLost(true, false)
				f.w.attach(f.mount)
				want(t, name, <-result, syscall.EIO)
				for _, call := range calls[1:] {
					want(t, name, call(f), syscall.EIO)
				}
				if f.read(f.h, 2*end, 0) != string(f.data[:pieceBytes]) {
					t.Errorf("%s, pooled %v: the file is not the saved prefix", name, pooled)
				}
				f.must(f.put(0, pieceBytes)) // a program may start again
				want(t, "fsync", f.Fsync(ctx, f.h, false), syscall.EIO)
				f.settle()
			})
		}
	}
}

// fileWithUnsavedTail has three pieces, of which only the first is durable.
func fileWithUnsavedTail(t *testing.T, pooled bool) *pooledFile {
	f := &pooledFile{w: newWorld(t, 1<<20)}
	if pooled {
		f.pool = f.w.disk.EnablePool(1 << 20)
	}
	f.mount = f.w.mount(Options{})
	f.ino, f.h = f.create(RootIno, "f")
	f.must(f.put(0, pieceBytes))
	f.must(f.Fsync(ctx, f.h, false))
	f.store.Hold(true)
	f.must(f.put(pieceBytes, 2*pieceBytes))
	return f
}
