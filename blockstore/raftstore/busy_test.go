package raftstore

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/tests/support/tier"
)

// connsOf is how many connections to and from a node are open.
func (c *cluster) connsOf(id string) (n int) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for x := range c.net.conns {
		if x.a == addrOf(id) || x.b == addrOf(id) {
			n++
		}
	}
	return n
}

// TestCopyingNodeGathersNothing: while a node copies its raft takes no requests, and the leader of a newer term, or one that the copying node does not
// know since its restart, asks again and again. What it asked before, and the connection that this came by, do not stay.
func TestCopyingNodeGathersNothing(t *testing.T) {
	tier.Slow(t)
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit = Limits{ScrubPause: -1, TrailingBytes: 1}
			w, behind := c.leaveBehind(4)
			n := c.startStalledCopy(behind)
			if restart {
				c.stop(behind)
				n = c.start(behind)
				c.eventually("it copies again", func() bool { return n.CatchUp().Active })
			} else {
				old := c.leader()
				for _, o := range c.running() {
					if o != old && o != n {
						if err := old.TransferLeadership(t.Context(), o.opts.ID); err != nil {
							t.Fatal(err)
						}
					}
				}
				c.eventually("another leads", func() bool { return !old.Leadership().Self && c.leader() != old })
			}
			for i := range 20 {
				w.write(7, 0, 60, byte(i), 0)
				time.Sleep(30 * time.Second)
				if open := c.connsOf(behind); open > 20 {
					t.Fatalf("restart %v: %d connections after copying for %v", restart, open, time.Duration(i+1)*30*time.Second)
				}
			}
			c.mute.Store(false)
			c.caughtUp(w.last)
		})
	}
}
