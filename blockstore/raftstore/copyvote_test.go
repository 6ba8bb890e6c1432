package raftstore

import (
	"fmt"
	"testing"
	"time"

	"dfs/tests/support/tier"
)

// TestCopyingNodeTakesMore: a node that copies votes and stores on when more is written meanwhile than the log for copies holds, and when it is sent a newer
// manifest in the midst of its copy. So the two that are left of three go on, whichever is lost, also if the other was started again.
func TestCopyingNodeTakesMore(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for _, newer := range []bool{false, true} {
		for _, loss := range []string{"leader", "leader, the other restarts", "follower"} {
			inVirtualTime(t, fmt.Sprintf("%s, newer manifest %v", loss, newer), func(t *testing.T) { testCopyingNodeTakesMore(t, newer, loss) })
		}
	}
}

func testCopyingNodeTakesMore(t *testing.T, newer bool, loss string) {
	c := newCluster(t, "a", "b", "c")
	c.limit.TrailingBytes, c.limit.HoldLogBytes, c.limit.CopyLogBytes = 1, 1<<20, 1<<20
	w, behind := c.leaveBehind(4)
	n := c.startStalledCopy(behind)
	first := n.CatchUp().Manifest
	c.net.isolate(addrOf(behind), newer)
	for i := range 60 { // 4.7 MiB of log
		w.write(103, 300, 20, byte(i), map[bool]int64{true: 16}[i == 0])
		time.Sleep(20 * time.Millisecond)
	}
	if log := n.Status().LogBytes; log > 2<<20 {
		t.Errorf("its log takes %d bytes, though the others can do without it", log)
	}
	l, other := c.leader(), c.third(n)
	if newer {
		for _, o := range []*testNode{l, other} {
			if err := o.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.net.isolate(addrOf(behind), false)
		c.eventually("it copies for the newer one", func() bool { return n.CatchUp().Manifest > first })
	}
	if loss == "follower" {
		c.stop(other.id)
	} else {
		c.stop(l.id)
	}
	if loss == "leader, the other restarts" {
		c.stop(other.id)
		c.start(other.id)
	}
	begun := time.Now()
	for i := range 60 {
		w.write(7, 0, 20, byte(i), map[bool]int64{true: 20}[i == 0])
	}
	if took := time.Since(begun); took > time.Minute || !n.CatchUp().Active {
		t.Errorf("60 writes took %v; it copies still: %v", took, n.CatchUp().Active)
	}
	c.mute.Store(false)
	c.caughtUp(w.last)
	n.check(t, w.last, 103, 300, 20, 59)
	n.check(t, w.last, 100, 300, 4, 'A')
	n.check(t, w.last, 7, 0, 20, 59)
	sameStates(t, c, w.last)
}
