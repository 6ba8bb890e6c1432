package fs

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/tests/support/tier"
	"dfs/wal"
)

// hookedLog runs f before its first flush.
type hookedLog struct {
	wal.Log
	did atomic.Bool
	f   func()
}

func (l *hookedLog) Flush(ctx context.Context, gen wal.Gen) error {
	if l.did.CompareAndSwap(false, true) {
		l.f()
	}
	return l.Log.Flush(ctx, gen)
}

// TestAllocateAmongOthers: between two windows of an allocation another mount gets the file, whatever it wants to do with it, and what comes of
// both is what one after the other would have left. For a thin client it is one request all the same.
func TestAllocateAmongOthers(t *testing.T) {
	tier.Slow(t)
	const mib = 1 << 20
	resize := func(size uint64) func(b *mount, ino Ino) {
		return func(b *mount, ino Ino) {
			_, err := b.SetAttr(ctx, root, ino, 0, SetAttr{Size: &size})
			b.must(err)
		}
	}
	for name, c := range map[string]struct {
		do           func(b *mount, ino Ino)
		mode         uint32
		size, blocks uint64 // of the file afterwards, the latter in bytes
	}{
		"look":       {func(b *mount, ino Ino) { b.attr(ino) }, 0, 600 * mib, 600 * mib},
		"cut":        {resize(5000), 0, 5000, 2 * blockSize},
		"cut behind": {resize(300 * mib), 0, 600 * mib, 600 * mib},
		"cut, keep":  {resize(0), fallocKeepSize, 0, 600*mib - trimWindow*blockSize},
		"grow":       {resize(700 * mib), fallocZeroRange, 700 * mib, 600 * mib},
		"write":      {func(b *mount, _ Ino) { b.write(h0(t, b, "f"), "x", 300*mib) }, 0, 600 * mib, 600 * mib},
		"remove":     {func(b *mount, _ Ino) { b.must(b.Unlink(ctx, root, RootIno, "f")) }, 0, 600 * mib, 600 * mib},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1<<20)
				a, b := w.mount(Options{}), w.mount(Options{})
				ino, h := a.create(RootIno, "f")
				s, g, _, err := a.OpenSession(ctx, somebody, 0)
				a.must(err)
				a.decorateLog(&hookedLog{Log: a.log, f: func() { c.do(b, ino) }})
				r := Request{Session: s, Who: somebody, Generation: g, Number: 1}
				allocate := func(ctx context.Context) error { return a.Allocate(ctx, nil, h, 0, 600*mib, c.mode) }
				done, err := a.Once(ctx, r, allocate)
				if a.must(err); done != nil {
					t.Error("it was done before")
				}
				if got := a.attr(ino); got.Size != c.size || got.Blocks != c.blocks/512 {
					t.Errorf("%d bytes, %d in blocks; want %d and %d", got.Size, got.Blocks*512, c.size, c.blocks)
				}
				if done, err = a.Once(ctx, r, allocate); err != nil || done == nil {
					t.Errorf("the request is not noted as done: %v", err)
				}
				if name == "write" && a.read(h, 1, 300*mib) != "x" {
					t.Error("what was written is lost")
				}
				a.must(a.Release(ctx, h))
				synctest.Wait() // a removed file is freed in the background
				a.must(a.SyncAll(ctx))
				w.fsck()
				if _, err := a.GetAttr(ctx, root, ino); name == "remove" {
					want(t, "the removed file", err, syscall.ESTALE)
				}
			})
		})
	}
}
