package raftstore

import (
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/tests/support/tier"
)

// slowRate is what a slow follower's network brings it: an append is not given up at this rate, and nothing is caught up in the
// milliseconds of virtual time that all the writing takes.
const slowRate = 1 << 20

// retaining is a cluster that keeps little log behind a checkpoint, and one of its followers.
func retaining(t *testing.T, limit int64) (c *cluster, w *writer, leader, behind *testNode) {
	c = newCluster(t, "a", "b", "c")
	c.limit.TrailingBytes = 256 << 10
	c.limit.FollowerLogBytes = limit
	c.startAll()
	w = c.writer('x')
	w.write(7, 0, 60, 'A', 60)
	c.caughtUp(w.last)
	return c, w, c.leader(), c.follower()
}

// fillLog writes so many records of 240 KiB, with a checkpoint on all but one node after each fourth.
func (c *cluster) fillLog(w *writer, records int, but *testNode) {
	c.t.Helper()
	for i := range records {
		w.write(7, 0, 60, byte(i), 0)
		if i%4 != 3 {
			continue
		}
		for _, n := range c.running() {
			if n == but {
				continue
			}
			if err := n.Checkpoint(c.ctx(10 * time.Second)); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

func (n *testNode) firstIndex() uint64 {
	first, _ := n.stores.Entries.FirstIndex()
	return first
}

// A follower that is only slow, and misses more than is kept behind a checkpoint, gets it from the log, not as a copy. When it has it, the log
// is cut without another checkpoint.
func TestSlowFollowerCatchesUpFromTheLog(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "slow", func(t *testing.T) {
		c, w, l, f := retaining(t, 64<<20)
		c.net.slowDown(addrOf(f.id), slowRate)
		c.fillLog(w, 40, f)
		has, _ := f.stores.Entries.LastIndex()
		if lacks := l.stores.Entries.BytesSince(has + 1); lacks < 8*c.limit.TrailingBytes || l.firstIndex() > has+1 {
			t.Fatalf("the follower is at %d and lacks %d bytes; the leader's log begins at %d", has, lacks, l.firstIndex())
		}
		if s := trimmed(l.stores.Entries); s == 0 {
			t.Error("nothing counts as kept for the follower")
		}
		c.net.slowDown(addrOf(f.id), 0)
		c.caughtUp(w.last)
		c.mu.Lock()
		listings := c.calls["chunks"]
		c.mu.Unlock()
		if p := f.CatchUp(); p.Manifest != 0 || listings != 0 {
			t.Fatalf("the follower made a copy: %+v", p)
		}
		f.check(t, w.last, 7, 0, 60, 39)
		c.eventually("the log is cut", func() bool { return l.stores.Entries.Bytes() < 4*c.limit.TrailingBytes })
		if s := trimmed(l.stores.Entries); s != 0 {
			t.Errorf("%d bytes count as kept when all have them", s)
		}
		sameStates(t, c, w.last)
	})
}

// A follower that is dead or cut off gets no more log than what is kept behind a checkpoint, from contactWithin after its last answer on.
func TestDeadFollowerHoldsNoLog(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, end := range map[string]func(c *cluster, f *testNode){
		"killed":  func(c *cluster, f *testNode) { c.stop(f.id) },
		"cut off": func(c *cluster, f *testNode) { c.net.isolate(addrOf(f.id), true) },
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			c, w, l, f := retaining(t, 64<<20)
			has, _ := f.stores.Entries.LastIndex()
			end(c, f)
			at := time.Now()
			c.fillLog(w, 12, f)
			if first := l.firstIndex(); time.Since(at) < raftnet.ContactWithin && first > has+1 {
				t.Fatalf("a follower at %d that was heard a moment ago gets no log: it begins at %d", has, first)
			}
			time.Sleep(raftnet.ContactWithin + 2*time.Second - time.Since(at))
			if first, bytes := l.firstIndex(), l.stores.Entries.Bytes(); first <= has+1 || bytes > 8*c.limit.TrailingBytes {
				t.Errorf("the log is kept for a follower that is %s: it begins at %d, %d bytes", name, first, bytes)
			}
			time.Sleep(2 * raftlog.DeferFor) // raft tries to send it a snapshot now and then
			c.fillLog(w, 12, f)
			if l.Status().LogKept {
				t.Error("the log is held for a copy that a follower makes that does not answer")
			}
			if bytes := l.stores.Entries.Bytes(); bytes > 8*c.limit.TrailingBytes {
				t.Errorf("%d bytes of log with a follower that is %s", bytes, name)
			}
		})
	}
}

// The log that is kept for followers has its limit, whether checkpoints come or not; who misses more makes a copy.
func TestLogForFollowersIsBounded(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "bound", func(t *testing.T) {
		const limit, slack = 3 << 20, 1 << 20 // of an append, and what raft holds in hand
		c, w, l, f := retaining(t, limit)
		c.net.slowDown(addrOf(f.id), slowRate)
		most := int64(0)
		for range 40 {
			c.fillLog(w, 1, nil)
			if trimmed(l.stores.Entries) == 0 || l.Applied()%8 == 0 {
				if err := l.Checkpoint(c.ctx(10 * time.Second)); err != nil {
					t.Fatal(err)
				}
			}
			most = max(most, l.stores.Entries.Bytes())
		}
		if most < limit/2 || most > limit+limit/16+slack {
			t.Errorf("the log grew to %d bytes, the limit is %d", most, limit)
		}
		c.net.slowDown(addrOf(f.id), 0)
		c.caughtUp(w.last)
		if p := f.CatchUp(); p.Manifest == 0 {
			t.Errorf("a follower that missed more than the limit made no copy: %+v", p)
		}
		sameStates(t, c, w.last)
	})
}

// A leader that leads no more keeps nothing for followers.
func TestDeposedLeaderKeepsNoLog(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "deposed", func(t *testing.T) {
		c, w, l, f := retaining(t, 64<<20)
		c.net.slowDown(addrOf(f.id), slowRate)
		c.fillLog(w, 20, f)
		var next *testNode
		for _, n := range c.running() {
			if n != l && n != f {
				next = n
			}
		}
		c.eventually("handed over", func() bool {
			return next.Leadership().Self || l.TransferLeadership(c.ctx(5*time.Second), blockstore.NodeID(next.id)) == nil
		})
		at := time.Now()
		c.eventually("the old leader's log is cut", func() bool { return l.stores.Entries.Bytes() < 8*c.limit.TrailingBytes })
		if took := time.Since(at); took > raftnet.ContactWithin/2 {
			t.Errorf("that took %v", took)
		}
		c.net.slowDown(addrOf(f.id), 0)
		c.caughtUp(w.last)
		sameStates(t, c, w.last)
	})
}

func TestKeepBound(t *testing.T) {
	const gib = 1 << 30
	for _, tc := range []struct{ limit, free, log, want int64 }{
		{gib, 100 * gib, 0, gib}, {gib, 3 * gib, gib, gib}, {gib, gib, gib, gib / 2}, {gib, 0, gib, gib / 4}, {gib, 0, 0, 0}, {-1, 9 * gib, 0, 0},
	} {
		if got := keepBound(tc.limit, tc.free, tc.log); got != tc.want {
			t.Errorf("%+v: %d", tc, got)
		}
	}
}

// trimmed is Trim, when no entry is being written.
func trimmed(s *LogStore) int64 {
	for {
		if spare, done := s.Trim(); done {
			return spare
		}
		time.Sleep(time.Millisecond)
	}
}
