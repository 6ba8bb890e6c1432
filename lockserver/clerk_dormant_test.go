package lockserver

import (
	"testing"
	"time"
)

// holdMany makes k hold the locks from 1 to count, of which the oldest become dormant.
func holdMany(t *testing.T, c *fakeCluster, k *client, count LockID) {
	t.Helper()
	c.spareInodes(uint64(count))
	time.Sleep(2 * time.Second) // until the leader has seen the new numbers
	var ids []LockID
	for id := LockID(1); id <= count; id++ {
		if ids = append(ids, id); len(ids) == 128 || id == count {
			k.Prefetch(t.Context(), Exclusive, ids)
			ids = nil
		}
	}
	time.Sleep(time.Second)
	k.mu.Lock()
	defer k.mu.Unlock()
	if active := len(k.table.locks); active > activeMax {
		t.Fatalf("%d locks have a full entry, the limit is %d", active, activeMax)
	}
}

func TestDormantLocksStayHeld(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		b.must(1, Exclusive)
		index := c.bump()
		b.h.index = func(LockID) uint64 { return index }
		a.must(1, Exclusive)
		a.h.index = func(LockID) uint64 { return 0 }
		holdMany(t, c, a, 2*activeMax+500)
		if _, dormant := a.table.dormant.locks[1]; !dormant || a.MinIndex(1) < index {
			t.Errorf("dormant: %v, with MinIndex %d after a release at %d", dormant, a.MinIndex(1), index)
		}
		b.must(2, Shared)
		if a.Held(2) != Shared {
			t.Errorf("a dormant lock is held in mode %d after a revoke to Shared", a.Held(2))
		}
		c.down(c.nodes[0])
		c.elect(c.nodes[1])
		b.must(3, Exclusive)
		if a.Held(3) != None || a.Held(4) != Exclusive {
			t.Errorf("after a failover, a revoked lock has mode %d and another one mode %d", a.Held(3), a.Held(4))
		}
	})
}

func TestDormantLocksDuringClaims(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		const released, woken, untouched = 1, 2, 3
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		holdMany(t, c, a, activeMax+500)
		resume := make(chan struct{})
		a.link.set(func(k *link) {
			k.onUp = func(m *ClientMsg) bool {
				if m.Claims != nil {
					k.paused = resume
				}
				return true
			}
		})
		c.down(c.nodes[0])
		c.elect(c.nodes[1])
		time.Sleep(time.Second)
		if err := a.GiveBack(t.Context(), released); err != nil || a.Held(woken) != Exclusive {
			t.Errorf("giving a lock back: %v; another one has mode %d", err, a.Held(woken))
		}
		a.mu.Lock()
		if _, isDormant := a.table.dormant.locks[untouched]; !isDormant {
			t.Error("the claims have woken a lock")
		}
		a.mu.Unlock()
		close(resume)
		for _, id := range []LockID{released, woken, untouched} {
			if !b.lock(time.Second, Request{id, Exclusive}) || a.Held(id) != None {
				t.Fatalf("lock %d has not passed to the other session", id)
			}
			b.Unpin(id)
		}
	})
}

func TestOldestDormantLocksAreEvicted(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		const limit, excess = activeMax + 200, 300
		a := c.client(ClerkOptions{LocksMax: limit})
		holdMany(t, c, a, limit+excess)
		if a.Held(excess) != None || a.Held(excess+1) != Exclusive {
			t.Errorf("the last lock to evict has mode %d, the first to keep mode %d", a.Held(excess), a.Held(excess+1))
		}
		b := c.client(ClerkOptions{})
		if b.Prefetch(t.Context(), Exclusive, []LockID{excess}); b.Held(excess) != Exclusive {
			t.Error("the leader has not learned of an eviction")
		}
		if err := a.Close(t.Context()); err != nil || len(a.h.revoked) != limit+excess {
			t.Errorf("Close: %v, after %d revokes of %d locks", err, len(a.h.revoked), limit+excess)
		}
	})
}

func TestDormantOrderIsBounded(t *testing.T) {
	var d dormantLocks
	d.add(&clerkLock{id: 1})
	for range 3 * activeMax {
		delete(d.locks, 2)
		d.add(&clerkLock{id: 2})
	}
	if oldest, _ := d.oldest(); oldest != 1 || len(d.order) > 2*activeMax {
		t.Errorf("the oldest lock is %d, in a queue of %d for two locks", oldest, len(d.order))
	}
}

func TestDiscardReleasesIdleLocksWithoutRevoke(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		const idle, pinned, unheld = 1, 2, 3
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		holdMany(t, c, a, 2)
		if !a.TryAcquire(Request{pinned, Exclusive}) {
			t.Fatal("the lock is not held")
		}
		index := c.bump()
		for _, ino := range []uint64{idle, pinned, unheld} {
			a.Discard(ino, index)
		}
		if a.Held(idle) != None || a.Held(pinned) != Exclusive {
			t.Errorf("the idle lock has mode %d, the pinned one mode %d", a.Held(idle), a.Held(pinned))
		}
		a.Unpin(pinned)
		if err := b.Acquire(t.Context(), Request{idle, Exclusive}); err != nil {
			t.Fatal(err)
		}
		b.Unpin(idle)
		if len(a.h.revoked) != 0 || b.MinIndex(idle) < index {
			t.Errorf("%d revokes, and the next grant has index %d", len(a.h.revoked), b.MinIndex(idle))
		}
	})
}
