package fuse

import (
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/internal/base/boottime"
)

// TestAwaitsReply: the kernel says whether it still waits for a reply, and the question does the request no harm.
func TestAwaitsReply(t *testing.T) {
	f := &fakeFS{block: make(chan struct{})}
	m := mountFake(t, f)
	var looker sync.WaitGroup
	looker.Go(func() { lstat(t, filepath.Join(m.Dir(), "0")) })
	var unique uint64
	for c := m.conn; unique == 0; time.Sleep(time.Millisecond) {
		c.mu.Lock()
		for r := range c.inflight {
			if r.op == opLookup {
				unique = r.unique
			}
		}
		c.mu.Unlock()
	}
	if !m.conn.notify.AwaitsReply(unique) {
		t.Error("the kernel has a reply that was not written")
	}
	close(f.block)
	looker.Wait()
	if m.conn.notify.AwaitsReply(unique) {
		t.Error("the kernel waits for a reply that it has")
	}
}

// TestBusyDirectories: a rename in flight keeps both of its directories busy, and no other.
func TestBusyDirectories(t *testing.T) {
	c := newConn(&fakeFS{}, newNotifier(-1, slog.Default()), Options{Logger: slog.Default(), clock: boottime.Now})
	r := c.begin(nil, &gofuse.InHeader{NodeId: 1}, "rename")
	c.concerns(r, 2)
	if !c.busy(1) || !c.busy(2) || c.busy(3) {
		t.Errorf("busy: %v, %v, %v", c.busy(1), c.busy(2), c.busy(3))
	}
	c.end(r)
	if c.busy(1) || c.busy(2) {
		t.Error("a directory is busy after the request has ended")
	}
}
