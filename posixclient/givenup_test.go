package posixclient

import (
	"context"
	"os"
	"syscall"
	"testing"
	"time"

	"dfs/fs/filerpc"
)

// opens are the ways to open something, where there is a file "/f".
var opens = []struct {
	path  string
	flags int
}{{"/f", os.O_RDWR}, {"/f", os.O_RDWR | os.O_TRUNC}, {"/", os.O_RDONLY}, {"/new", os.O_RDWR | os.O_CREATE}, {"/", os.O_RDWR | oTmpfile}}

// TestOpenGivenUp: what a node opens for a call that was given up meanwhile does not stay open there.
func TestOpenGivenUp(t *testing.T) {
	for _, tt := range opens {
		w := newWorld(t, 1, filerpc.Options{})
		n, c := w.nodes[0], w.client()
		must(t, open(t, c, "/f", os.O_CREATE|os.O_RDWR).Close())
		ctx, cancel := context.WithCancel(t.Context())
		returned, closed := make(chan struct{}), make(chan struct{}, 1)
		n.hook.opened = func() { cancel(); <-returned }
		n.hook.closed = func() { closed <- struct{}{} }
		_, err := c.WithContext(ctx).Open(tt.path, tt.flags, 0o644)
		want(t, "an open that was given up", err, syscall.EINTR)
		close(returned)
		select {
		case <-closed:
		case <-time.After(time.Minute):
			t.Errorf("%s, opened with %#x, stays open", tt.path, tt.flags)
		}
		n.hook.closed = nil
	}
}

// TestSlowClose: a file is closed on its node though that answers only after Close has given up.
func TestSlowClose(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, filerpc.Options{})
	n, c := w.nodes[0], w.client()
	f := open(t, c, "/f", os.O_CREATE|os.O_RDWR)
	stuck, closed := make(chan struct{}), make(chan struct{}, 1)
	n.hook.flush = func() { <-stuck }
	n.hook.closed = func() { closed <- struct{}{} }
	want(t, "a close that is not answered", f.Close(), syscall.ETIMEDOUT)
	close(stuck)
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Error("it stays open")
	}
	n.hook.closed = nil
}

// TestOpenAnswerLost: what a node was asked to open again, as its answer was lost with the connection, is open there once.
func TestOpenAnswerLost(t *testing.T) {
	for _, tt := range opens {
		w := newWorld(t, 1, filerpc.Options{})
		n, c := w.nodes[0], w.client()
		must(t, open(t, c, "/f", os.O_CREATE|os.O_RDWR).Close())
		a, err := c.conn.Live()
		must(t, err)
		closed := make(chan struct{}, 1)
		n.hook.closed = func() { closed <- struct{}{} }
		n.hook.opened = func() { _ = a.CC.Close() }
		open(t, c, tt.path, tt.flags)
		select {
		case <-closed:
		case <-time.After(time.Minute):
			t.Errorf("%s, opened with %#x, is open twice", tt.path, tt.flags)
		}
		n.hook.closed = nil
	}
}

// TestTruncationGivenUp: a truncation that was given up while it waits on the node ends there: later it would take away what was written since.
func TestTruncationGivenUp(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	n, c := w.nodes[0], w.client()
	must(t, open(t, c, "/f", os.O_CREATE|os.O_RDWR).Close())
	ctx, cancel := context.WithCancel(t.Context())
	waits := make(chan error, 1)
	n.hook.open, n.hook.waits = cancel, waits
	_, err := c.WithContext(ctx).Open("/f", os.O_RDWR|os.O_TRUNC, 0)
	want(t, "an open that was given up", err, syscall.EINTR)
	select {
	case <-waits:
	case <-time.After(time.Minute):
		t.Fatal("it waits on")
	}
}
