package raftstore

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/tests/support/tier"
)

// TestSnapshotContradictsLog: a leader that was cut off has entries that nobody else has; the others go on without it, and keep none of the log that it
// would need to see where they part, only a snapshot that ends within those entries, with the last of them, or behind them. It takes the
// snapshot, goes on from there, and has no other entry than the others at any index, now and after a restart.
func TestSnapshotContradictsLog(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for stale := range 14 {
		for _, keeps := range []int64{1, 1 << 20} { // how much of its log the one that is cut off keeps behind a snapshot
			inVirtualTime(t, fmt.Sprintf("%d entries, keeps %d", stale, keeps), func(t *testing.T) { snapshotContradictsLog(t, stale, keeps) })
		}
	}
}

func snapshotContradictsLog(t *testing.T, stale int, keeps int64) {
	c := newCluster(t, "a", "b", "c")
	c.limit.TrailingBytes, c.limit.FollowerLogBytes = 1, 1
	start := func(id string) *testNode {
		return c.startWith(id, func(o *Options) {
			if id == "a" {
				o.Limits.TrailingBytes = keeps
			}
		})
	}
	for _, id := range []string{"a", "b", "c"} {
		start(id)
	}
	w := c.writer('x')
	w.write(7, 0, 1, 'A', 1)
	c.caughtUp(w.last)
	lead(t, c, "a")
	old := c.leader()
	c.net.isolate(addrOf(old.id), true)
	for i := range stale {
		old.ProposeAsync(c.ctx(time.Second), w.command(w.seq+1+uint64(i), fullRecord(7, 100, 1, 'Z', 1)), func(blockstore.Result, error) {})
	}
	for i := range uint64(5) {
		w.write(7, 1+i, 1, 'A', 1)
	}
	at, terms := w.last, map[uint64]uint64{}
	for _, n := range c.running() {
		if n != old {
			c.eventually("the others at the end", func() bool { return n.Applied() >= at })
			sameTerms(t, n, terms)
			if err := n.Checkpoint(c.ctx(time.Minute)); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.write(7, 6, 1, 'A', 1)
	c.net.isolate(addrOf(old.id), false)
	c.caughtUp(w.last)
	check := func() {
		t.Helper()
		for _, n := range c.running() {
			n.check(t, w.last, 7, 0, 7, 'A')
			sameTerms(t, n, terms)
		}
	}
	check()
	c.stop(old.id)
	start(old.id)
	c.caughtUp(w.last)
	check()
	sameStates(t, c, w.last)
}

// sameTerms checks that the committed entries that n has are those of terms, and adds what is not there.
func sameTerms(t *testing.T, n *testNode, terms map[uint64]uint64) {
	t.Helper()
	for i := max(n.Status().FirstLogIndex, 1); i <= min(n.Status().LastLogIndex, n.Status().CommitIndex); i++ {
		var l raft.Log
		if err := n.stores.Entries.GetLog(i, &l); err != nil {
			t.Fatalf("%s: entry %d: %v", n.id, i, err)
		}
		if was, known := terms[i]; known && was != l.Term {
			t.Errorf("%s has entry %d of term %d, another node had that of term %d", n.id, i, l.Term, was)
		}
		terms[i] = l.Term
	}
}

// lead makes id the leader.
func lead(t *testing.T, c *cluster, id string) {
	t.Helper()
	c.eventually(id+" leads", func() bool {
		l := c.leader()
		if l.id == id {
			return true
		}
		inc := c.node(id).self.Record().Incarnation
		_ = l.raft.Load().LeadershipTransferToServer(identity.ServerID(blockstore.NodeID(id), inc), identity.ServerAddress(addrOf(id), inc)).Error()
		return false
	})
}

// TestOlderSnapshot: a leader that does not know how far a follower has come sends it a snapshot older than the follower's own. It changes nothing.
func TestOlderSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes, c.limit.FollowerLogBytes = 1, 1
		c.startAll()
		w := c.writer('x')
		for i := range uint64(10) {
			w.write(7, i, 1, 'A', 1)
		}
		c.caughtUp(w.last)
		l, f := c.leader(), c.follower()
		if err := l.Checkpoint(c.ctx(time.Minute)); err != nil {
			t.Fatal(err)
		}
		list, err := l.stores.Snapshots.List()
		if err != nil || len(list) == 0 {
			t.Fatal(list, err)
		}
		for i := range uint64(10) {
			w.write(7, 10+i, 1, 'A', 1)
		}
		c.caughtUp(w.last)
		if err := f.Checkpoint(c.ctx(time.Minute)); err != nil {
			t.Fatal(err)
		}
		meta, data, err := l.stores.Snapshots.Open(list[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		defer data.Close()
		req := &raft.InstallSnapshotRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(identity.ServerID(blockstore.NodeID(l.id), l.self.Record().Incarnation)), Addr: []byte(identity.ServerAddress(addrOf(l.id), l.self.Record().Incarnation))},
			SnapshotVersion: meta.Version, Term: l.Leadership().Term, LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
			Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex}
		var resp raft.InstallSnapshotResponse
		if err := l.transport.InstallSnapshot(identity.ServerID(blockstore.NodeID(f.id), f.self.Record().Incarnation), identity.ServerAddress(addrOf(f.id), f.self.Record().Incarnation), req, &resp, data); err != nil || !resp.Success {
			t.Fatal(resp, err)
		}
		for i := range uint64(10) {
			w.write(7, 20+i, 1, 'A', 1)
		}
		c.caughtUp(w.last)
		f.check(t, w.last, 7, 0, 30, 'A')
		sameStates(t, c, w.last)
	})
}

// TestEndInACopy: a node that is ended in the midst of a copy, with entries for it on the way, ends. Raft takes some of those entries in one
// end of two, before it is shut down; the log that the copy was to replace is gone by then.
func TestEndInACopy(t *testing.T) {
	for i := range 16 {
		inVirtualTime(t, fmt.Sprint(i), func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit.TrailingBytes = 1
			_, behind := c.leaveBehind(4)
			n := c.startStalledCopy(behind)
			edge, err := n.stores.NewestSnapshot()
			must(t, err)
			l := c.leader()
			term := l.raft.Load().CurrentTerm()
			for range 8 {
				go func() {
					args := &raft.AppendEntriesRequest{RPCHeader: question(l).RPCHeader, Term: term, PrevLogEntry: edge.Index, PrevLogTerm: edge.Term,
						LeaderCommitIndex: edge.Index + 1, Entries: []*raft.Log{{Index: edge.Index + 1, Term: term, Type: raft.LogNoop}}}
					_ = l.transport.AppendEntries(n.self.ServerID(), n.transport.LocalAddr(), args, new(raft.AppendEntriesResponse))
				}()
			}
			time.Sleep(50 * time.Millisecond) // they wait for raft
			c.stop(behind)
		})
	}
}
