package raftstore

import (
	"testing"

	"dfs/blockstore/raftstore/internal/raftnet"
)

// A follower that is behind writes what it missed in long pieces, and raft goes on behind each.
func TestFollowerBehindGetsLongRequests(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "back", func(t *testing.T) {
		const missed = 10 * raftnet.LongEntriesMax
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes, c.limit.CheckpointBytes = 64<<20, 64<<20
		c.startAll()
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		c.caughtUp(w.last)
		id := c.follower().id
		c.stop(id)
		for i := range missed {
			w.write(7, 0, 1, byte(i), 0)
		}
		f := c.start(id)
		c.caughtUp(w.last)
		if s, _ := f.stores.Entries.SegStats(); s.Appends > 2*missed/raftnet.LongEntriesMax || f.CatchUp().Manifest != 0 {
			t.Errorf("%d entries came in %d requests; copy: %+v", missed, s.Appends, f.CatchUp())
		}
		f.check(t, w.last, 7, 0, 1, (missed-1)%256)
		sameStates(t, c, w.last)
	})
}
