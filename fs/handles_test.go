package fs

import (
	"testing"
	"testing/synctest"

	"dfs/internal/base/errors"
)

// TestReleasedBesideWrite: a thin client may close a file beside a write, which still takes the node of its file from a session. It is not kept.
func TestReleasedBesideWrite(t *testing.T) { synctest.Test(t, testReleasedBesideWrite) }

func testReleasedBesideWrite(t *testing.T) {
	w := newWorld(t, 1<<16)
	m := w.mount(Options{})
	ino, h := m.create(RootIno, "f")
	m.must(m.SyncAll(ctx))
	m.clerk.End(errors.Of(errors.KindSessionEnded))
	written := make(chan error, 1)
	go func() {
		_, err := m.Write(ctx, h, []byte("x"), 0, WriteOptions{})
		written <- err
	}()
	synctest.Wait() // it waits for a session
	m.must(m.Release(ctx, h))
	w.attach(m)
	m.must(<-written)
	ss := m.cur.Load()
	ss.bg.Wait()
	ss.nodes.mu.Lock()
	defer ss.nodes.mu.Unlock()
	if n := ss.nodes.byIno[uint64(ino)]; n != nil && n.refs != 0 {
		t.Errorf("a file that nobody has open is referenced %d times", n.refs)
	}
}
