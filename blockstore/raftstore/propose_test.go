package raftstore

import "testing"

// TestLeaderForgetsWhatItChecked: nothing is left of proposals whose outcome is known.
func TestLeaderForgetsWhatItChecked(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.startAll()
		w := c.writer('x')
		for i := range uint64(10) {
			w.write(1, i, 1, 'a', 1)
		}
		if n := c.leader().applier.CheckedRecords(); n != 0 {
			t.Fatalf("%d records are still known as checked", n)
		}
	})
}
