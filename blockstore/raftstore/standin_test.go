package raftstore

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// If the log is cut up to a snapshot while raft puts a request together, raft reads the stand-in for the snapshot's last entry. A follower would take it for that entry, and skip its write.
func TestStandInIsNotSent(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "cut", func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 64 << 20
		c.startAll()
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		c.caughtUp(w.last)
		l, f := c.leader(), c.follower()
		has, _ := f.stores.Entries.LastIndex()
		c.stop(f.id)
		w.write(7, 1, 1, 'B', 1)
		c.checkpoint(l)
		w.write(7, 2, 1, 'C', 1)

		term, edge := l.raft.Load().CurrentTerm(), l.stores.SnapshotIndex()
		args := &raft.AppendEntriesRequest{RPCHeader: question(l).RPCHeader, Term: term, PrevLogEntry: has, PrevLogTerm: term}
		for index := has + 1; index <= edge; index++ {
			if index == edge {
				c.eventually("the log is cut", func() bool { return l.stores.Entries.DeleteRange(0, edge) == nil && l.firstIndex() > edge })
			}
			args.Entries = append(args.Entries, new(raft.Log))
			if err := l.stores.Log.GetLog(index, args.Entries[len(args.Entries)-1]); err != nil {
				t.Fatal(err)
			}
		}
		id, address := f.self.ServerID(), f.transport.LocalAddr()
		f = c.start(f.id)
		synctest.Wait() // it runs, and raft has not asked again yet
		if err := l.transport.AppendEntries(id, address, args, new(raft.AppendEntriesResponse)); err == nil {
			last, _ := f.stores.Entries.LastIndex()
			t.Fatalf("the stand-in for entry %d was sent; the follower's log ends with %d", edge, last)
		}
		c.caughtUp(w.last)
		f.check(t, w.last, 7, 1, 1, 'B')
		sameStates(t, c, w.last)
	})
}
