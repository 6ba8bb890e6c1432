package sim

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"dfs/blockstore"
)

// stranger starts a cluster of one node at n's address, whose process does not run, and writes there until its log is longer than index.
func (w *world) stranger(n *node, index uint64) {
	other := &node{w: w, id: n.id, dir: filepath.Join(w.dir, "stranger"), host: n.host, disk: newDisk(rand.New(rand.NewPCG(w.seed, 3))), unwound: make(chan struct{}), turn: make(chan struct{}, 1)}
	close(other.unwound)
	w.nodes = append(w.nodes, other)
	w.boot = map[blockstore.NodeID]string{blockstore.NodeID(n.id): addrOf(n.id)}
	if err := other.start(); err != nil {
		w.t.Fatal(err)
	}
	for other.replica().Applied() <= index {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		if _, err := other.replica().Propose(ctx, blockstore.Command{Kind: blockstore.CmdSetSetting, Name: blockstore.SettingCapacityBlocks, Value: 1 << 20}); err != nil {
			time.Sleep(100 * time.Millisecond)
		}
		cancel()
	}
}

// TestStrangerRepairsNothing: a damaged block is not replaced by what a node of another cluster has, which listens where a dead member did.
func TestStrangerRepairsNothing(t *testing.T) {
	script(t, func(w *world, _ *mount) {
		ctx := context.Background()
		a, c := w.nodes[0], w.nodes[2]
		if err := a.replica().Checkpoint(ctx); err != nil {
			t.Fatal(err)
		}
		c.crash(0, false)
		<-c.unwound
		w.stranger(c, a.replica().Applied())
		w.net.cut("a", "b", true)
		w.net.cut("b", "a", true)
		for range 40 { // a flip in an absent slot damages nothing
			a.disk.Rot()
		}
		if sum, err := a.replica().Scrub(ctx, nil); err != nil || sum.Bad == 0 || sum.Repaired > 0 {
			t.Errorf("with a stranger alone in reach: %+v, %v", sum, err)
		}
		w.net.cut("a", "b", false)
		w.net.cut("b", "a", false)
		time.Sleep(5 * time.Second)
		if sum, err := a.replica().Scrub(ctx, nil); err != nil || sum.Bad == 0 || sum.Failed > 0 {
			t.Errorf("with a replica in reach: %+v, %v", sum, err)
		}
	})
}
