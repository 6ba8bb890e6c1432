package fuse

import (
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// TestArrival: an answer has not arrived while the kernel waits for it, and asking that does the request no harm.
func TestArrival(t *testing.T) {
	f := &fakeFS{block: make(chan struct{})}
	m := mountFake(t, f)
	var looker sync.WaitGroup
	looker.Go(func() { lstat(t, filepath.Join(m.Dir(), "0")) })
	var a *arrival
	for c := m.conn; a == nil; time.Sleep(time.Millisecond) {
		c.mu.Lock()
		for r := range c.inflight {
			if r.op == opLookup {
				a = &arrival{pid: r.pid, unique: r.unique}
			}
		}
		c.mu.Unlock()
	}
	if m.conn.arrived(a) {
		t.Error("it has arrived before it was made")
	}
	close(f.block)
	looker.Wait()
	if m.conn.notify.unanswered(a.unique) {
		t.Error("the kernel waits for an answer that it has")
	}
}
