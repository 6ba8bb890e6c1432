package lockserver

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPrefetchTakesOnlyFreeLocks(t *testing.T) {
	const free, read, written, wanted, neverAllocated = 1, 2, 3, 4, 1 << 40
	for _, test := range []struct{ mode, ofRead Mode }{{Shared, Shared}, {Exclusive, None}} {
		sim(t, 1, func(t *testing.T, c *fakeCluster) {
			a, b, waiter := c.client(ClerkOptions{}), c.client(ClerkOptions{}), c.client(ClerkOptions{})
			a.must(read, Shared)
			a.must(written, Exclusive)
			if !a.lock(time.Second, Request{wanted, Shared}) {
				t.Fatal("no shared lock")
			}
			go waiter.lock(time.Second, Request{wanted, Exclusive})
			time.Sleep(100 * time.Millisecond)
			b.Prefetch(t.Context(), test.mode, []LockID{free, read, written, wanted, neverAllocated})
			for id, want := range map[LockID]Mode{free: test.mode, read: test.ofRead, written: None, wanted: None, neverAllocated: None} {
				if got := b.Held(id); got != want {
					t.Errorf("a prefetch in mode %d got lock %d in mode %d, want %d", test.mode, id, got, want)
				}
			}
			a.Unpin(wanted)
			time.Sleep(time.Second)
			if a.Held(read) != Shared || a.Held(written) != Exclusive || b.h.endings() != 0 {
				t.Error("a prefetch revoked a lock or ended its session")
			}
			b.Prefetch(t.Context(), Exclusive, []LockID{free})
			start := time.Now()
			a.must(free, Exclusive)
			if took := time.Since(start); took >= lingerStep {
				t.Errorf("a prefetched lock delayed its revoke by %v of virtual time", took)
			}
		})
	}
}

func TestPrefetchStopsAtTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, Options{Table: TableOptions{LocksMax: 4}})
		c.elect(c.nodes[0])
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		for id := range LockID(3) {
			a.must(1+id, Exclusive)
		}
		b.Prefetch(t.Context(), Shared, []LockID{5, 6})
		if b.Held(5) != Shared || b.Held(6) != None {
			t.Errorf("with room for one lock, a prefetch got modes %d and %d", b.Held(5), b.Held(6))
		}
	})
}

func TestPrefetchEndsWithItsConnection(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.client(ClerkOptions{})
		a.link.set(func(k *link) { k.cut = true })
		a.Prefetch(t.Context(), Shared, []LockID{1})
		a.link.set(func(k *link) { k.cut = false })
		a.must(2, Shared)
		a.Prefetch(t.Context(), Shared, []LockID{3})
		if a.Held(1) != None || a.Held(3) != Shared {
			t.Errorf("modes %d and %d after a lost prefetch and a served one", a.Held(1), a.Held(3))
		}
	})
}
