package raftstore

import "testing"

// TestEntriesTakeTheWire: entries use the append wire, and the other requests use raft's transport.
func TestEntriesTakeTheWire(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.startAll()
		w := c.writer(1)
		for i := range uint64(20) {
			w.write(1, 3*i, 3, byte(i), 3)
		}
		c.caughtUp(c.leader().Applied())
		var wires, raftWay uint64
		for _, n := range c.running() {
			wires += n.mux.Stats().Append
			raftWay += n.mux.Stats().Raft
		}
		if wires < 2 || raftWay == 0 {
			t.Fatalf("%d connections for entries, %d of raft's", wires, raftWay)
		}
	})
}
