package raftstore

import (
	"strings"
	"testing"
	"testing/synctest"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/replsync"
)

// TestCopyWithoutTheThird: while a node copies, the two that have everything lose power, and one of them does not come back. The other cannot be copied from
// before it has a leader, for which it needs the vote of the node that copies, and then an entry there; whether that one was restarted, too, or not.
func TestCopyWithoutTheThird(t *testing.T) {
	t.Parallel()
	for _, what := range []string{"power is lost everywhere", "it copies on"} {
		inVirtualTime(t, what, func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit.TrailingBytes = 1
			w, behind := c.leaveBehind(4)
			w.write(3, 0, 1, 'r', 0) // the others have something to redo
			c.startStalledCopy(behind)
			left := c.leader().id
			for _, n := range c.running() {
				if n.id != behind || what != "it copies on" {
					c.stop(n.id)
				}
			}
			c.mute.Store(false)
			c.start(left)
			if c.node(behind) == nil {
				c.start(behind)
			}
			w.write(7, 0, 1, 'B', 1)
			c.caughtUp(w.last)
			for i := range uint64(4) {
				c.node(behind).check(t, w.last, 100+i, 300, 4, 'A')
			}
			sameStates(t, c, w.last)
		})
	}
}

// TestCopyingNodeTakesPart: a node that copies is as good as any to make a majority, for longer than it takes to fill raft's queue of what is to be applied, but
// it leads nobody.
func TestCopyingNodeTakesPart(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 1
		w, behind := c.leaveBehind(4)
		n := c.startStalledCopy(behind)
		c.eventually("it was made the leader", func() bool {
			return c.leader().TransferLeadership(t.Context(), n.opts.ID) == nil
		})
		w.write(7, 0, 1, 'B', 1)
		l := c.leader()
		for _, other := range c.running() {
			if other != n && other != l {
				c.stop(other.id)
			}
		}
		for range 3 * n.limits.BacklogEntries {
			w.write(7, 0, 1, 'C', 0)
		}
		if !n.CatchUp().Active {
			t.Error("the copy is over")
		}
		c.mute.Store(false)
		c.caughtUp(w.last)
		n.check(t, w.last, 7, 0, 1, 'C')
		n.check(t, w.last, 100, 300, 4, 'A')
		sameStates(t, c, w.last)
	})
}

// TestOneCopyAtATime: while a node that copies makes the majority, the log is kept for the third, too, however little of it is kept otherwise. If that one
// had to copy as well, a block that rots on the leader would be lost.
func TestOneCopyAtATime(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 1
		w, behind := c.leaveBehind(4)
		n := c.startStalledCopy(behind)
		away := c.third(n).id
		c.stop(away)
		w.write(7, 0, 1, 'B', 1)
		w.write(7, 0, 1, 'C', 0)
		c.checkpoint(c.leader())
		back := c.start(away)
		c.eventually("the third catches up", func() bool { return back.Applied() >= w.last || back.CatchUp().Active })
		if p := back.CatchUp(); p.Active {
			t.Errorf("two of three copy: %+v", p)
		}
	})
}

// TestCopyAfterAllHaveMoved: while a node was away in the midst of a copy, all nodes that it can copy from have moved, and the log that tells of it was cut.
// It knows none of their addresses but that of the leader that it hears from.
func TestCopyAfterAllHaveMoved(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		ids := []string{"a", "b", "c", "d", "e"} // so that one can move while another is away
		c := newCluster(t, ids...)
		c.limit.TrailingBytes = 1
		w, behind := c.leaveBehind(4)
		c.startStalledCopy(behind)
		c.stop(behind)
		c.mute.Store(false)
		c.moved = map[string]string{}
		for _, id := range ids {
			if id == behind {
				continue
			}
			c.stop(id)
			c.moved[id] = id + ":2"
			c.startWith(id, func(o *Options) { o.Bootstrap = nil })
			c.eventually(id+" is known to have moved", func() bool {
				return c.leader().AddNonvoter(t.Context(), blockstore.NodeID(id), c.at(id)) == nil
			})
		}
		c.cutLog(w)
		n := c.start(behind)
		c.caughtUp(w.last)
		n.check(t, w.last, 100, 300, 4, 'A')
	})
}

// TestNoCopyFromAnotherCluster: a manifest may name nodes that belong to another cluster by now, or still.
func TestNoCopyFromAnotherCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		c := newCluster(t, "a")
		a := c.start("a")
		c.writer('x').write(7, 0, 1, 'A', 1)
		c.boot = map[blockstore.NodeID]string{"b": addrOf("b")}
		b := c.start("b")
		c.eventually("b leads its own", func() bool { return b.Leadership().Self })
		c.mute.Store(true) // it is not to be asked for anything
		m := &replsync.Manifest{Applied: 1000, State: blockstore.NewState().Encode(), Sources: []string{addrOf("a")}}
		must(t, b.replica.Copier.Begin(m))
		synctest.Wait()
		if p := b.CatchUp(); !strings.Contains(p.LastError, "belongs to cluster") {
			t.Errorf("node %s copies from node %s: %+v", b.id, a.id, p)
		}
	})
}
