package raftstore

import (
	"bytes"
	"testing"
	"time"

	"dfs/wal"
)

// heldThree is a cluster of three of which one follower is held still, as fsck does it. A checkpoint is made after so many bytes.
func heldThree(t *testing.T, checkpoint int64) (c *cluster, w *writer, held *testNode, release func()) {
	c = newCluster(t, "a", "b", "c")
	c.limit = Limits{ScrubPause: -1, CheckpointBytes: checkpoint}
	c.startAll()
	w = c.writer('x')
	w.write(7, 0, 1, 'A', 1)
	c.caughtUp(w.last)
	held = c.follower()
	at, release, err := held.HoldApply(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if at < w.last {
		t.Fatalf("held at %d, %d was applied", at, w.last)
	}
	return c, w, held, release
}

// third is the node that neither leads nor is held.
func (c *cluster) third(held *testNode) *testNode {
	l := c.leader()
	for _, n := range c.running() {
		if n != l && n != held {
			return n
		}
	}
	c.t.Fatal("no third node")
	return nil
}

// A follower that is held takes entries and votes, however many it has not applied: nobody waits for the end of the hold, neither
// a write with the third node away, nor an election.
func TestHeldFollowerTakesPart(t *testing.T) {
	t.Parallel()
	const many = 300 // more than raft's queue to the state machine takes
	inVirtualTime(t, "writes", func(t *testing.T) {
		c, w, held, release := heldThree(t, 0)
		other := c.third(held)
		before := w.last
		c.net.isolate(addrOf(other.id), true)
		for i := range many {
			begun := time.Now()
			w.write(7, 0, 1, byte(i), 0)
			if took := time.Since(begun); took > time.Second {
				t.Fatalf("write %d took %v", i, took)
			}
		}
		held.check(t, before, 7, 0, 1, 'A')
		if !held.Held() || held.Applied() != before {
			t.Errorf("held still: %v, at %d instead of %d", held.Held(), held.Applied(), before)
		}
		release()
		c.net.isolate(addrOf(other.id), false)
		c.caughtUp(w.last)
		sameStates(t, c, w.last)
	})
	inVirtualTime(t, "election", func(t *testing.T) {
		c, w, held, release := heldThree(t, 0)
		other := c.third(held)
		for i := range many {
			w.write(7, 0, 1, byte(i), 0)
		}
		old := c.leader()
		c.net.isolate(addrOf(old.id), true)
		cut := time.Now()
		for !other.Leadership().Self && !held.Leadership().Self && time.Since(cut) < time.Minute {
			time.Sleep(10 * time.Millisecond)
		}
		if took := time.Since(cut); took > 5*time.Second {
			t.Errorf("a new leader after %v", took)
		}
		release()
		c.net.isolate(addrOf(old.id), false)
		w.write(7, 0, 1, 'B', 0)
		c.caughtUp(w.last)
		sameStates(t, c, w.last)
	})
}

// A hold ends when more was written than belongs between two checkpoints, and the follower then applies what it has missed.
func TestHoldEndsWhenTheLogGrows(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "bulk", func(t *testing.T) {
		const limit = 8 << 20
		c, w, held, _ := heldThree(t, limit)
		at := held.Applied()
		for i := 0; held.Held(); i++ {
			w.write(7, 0, 100, byte(i), map[bool]int64{true: 99}[i == 0])
			if missed := held.stores.Entries.BytesSince(at + 1); missed > limit+2<<20 {
				t.Fatalf("%d bytes were written, and the follower is held still", missed)
			}
		}
		if missed := held.stores.Entries.BytesSince(at + 1); missed < limit {
			t.Errorf("the hold ended after %d bytes, the limit is %d", missed, limit)
		}
		c.caughtUp(w.last)
		sameStates(t, c, w.last)
	})
}

// A block that is found damaged while apply is held is read as of the index held, not as the others have it by now.
func TestRepairWhileHeld(t *testing.T) { virtually(t, testRepairWhileHeld) }

func testRepairWhileHeld(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	c.startAll()
	w := c.writer('x')
	w.write(7, 0, 4, 'A', 4)
	c.caughtUp(w.last)
	f := c.follower()
	c.checkpoint(f)
	index, release, err := f.HoldApply(c.ctx(5 * time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	w.write(7, 2, 1, 'B', 0)
	for _, block := range []uint64{1, 2} { // one that was changed since, and one that was not
		c.rot(f.id, block, 'A')
	}
	f.check(t, index, 7, 1, 1, 'A')
	if res, at, err := f.ReadLocal(c.ctx(5*time.Second), []wal.Span{{VDisk: 7, Block: 2, Count: 1}}, 0); err == nil && !bytes.Equal(res[0].Data, fill(2, 'A')) {
		t.Errorf("a read at index %d, held at %d, gives what was written at %d", at, index, w.last)
	}
	release()
	c.caughtUp(w.last)
	f.check(t, w.last, 7, 2, 1, 'B')
}
