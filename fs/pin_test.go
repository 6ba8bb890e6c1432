package fs

import (
	"context"
	"sync/atomic"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
)

// impatient is a clerk that ends the first waits for an exclusive lock as the real one does where this session has the lock pinned
// shared all that time.
type impatient struct {
	*fstest.Clerk
	left atomic.Int32
}

func (c *impatient) Acquire(ctx context.Context, reqs ...lockserver.Request) error {
	for _, r := range reqs {
		if r.Mode == lockserver.Exclusive && c.left.Add(-1) >= 0 {
			return errors.Of(errors.KindDeadlock)
		}
	}
	return c.Clerk.Acquire(ctx, reqs...)
}

func (c *impatient) AcquireReading(ctx context.Context, r lockserver.Request,
	_ ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	return nil, c.Acquire(ctx, r)
}

// TestSharedPinTakesLong: operations wait for others of the same mount that have an inode pinned shared for long, as a read from a slow
// store does, and do not fail.
func TestSharedPinTakesLong(t *testing.T) {
	w := newWorld(t, 1<<16)
	a, b := w.mount(Options{}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	clerk := &impatient{Clerk: a.clerk}
	a.decorate(a.store, clerk)
	away := func() { // the locks of the file and of its directory
		_, err := b.Link(ctx, root, ino, RootIno, "g")
		b.must(err)
		b.must(b.Unlink(ctx, root, RootIno, "g"))
		clerk.left.Store(2)
	}
	away()
	_, err := a.Write(ctx, h, []byte("x"), 0, WriteOptions{})
	want(t, "a write", err, 0)
	away()
	want(t, "an unlink", a.Unlink(ctx, root, RootIno, "f"), 0)
}
