package poolrpc

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// inFastParityWorld runs a test on two data shards and one of parity, with a client that has read from all three.
func inFastParityWorld(t *testing.T, test func(*testing.T, *world, []*testNode, *Client)) {
	inWorld(t, func(t *testing.T, w *world) {
		w.locked(func() { w.rate = 1e9 })
		nodes := w.newLayout(2, 1)
		w.store(pieces(0, 2, slot.Full))
		c := w.client("client")
		nodes[0].rot(1, 0)
		must(t, readBack(t.Context(), c, pieces(1, 2, 0b11)))
		must(t, readBack(t.Context(), c, pieces(0, 1, 0b11)))
		w.locked(func() {
			for _, n := range nodes {
				n.reads = 0
			}
		})
		test(t, w, nodes, c)
	})
}

func TestTryGetAsksOnlyTheShardsOfItsBlocks(t *testing.T) {
	for mask, want := range map[slot.Mask][]int{0b100: {1, 0, 0}, 0b10: {0, 1, 0}, 0b11110: {1, 1, 0}} {
		inFastParityWorld(t, func(t *testing.T, _ *world, nodes []*testNode, c *Client) {
			if !tryBack(t, c, pieces(0, 1, mask)[0]) {
				t.Errorf("TryGet has not served the blocks %b", mask)
			}
			if got := []int{nodes[0].reads, nodes[1].reads, nodes[2].reads}; !slices.Equal(got, want) {
				t.Errorf("the blocks %b took %v reads of the shards", mask, got)
			}
		})
	}
}

func TestASmallReadSurvivesItsShard(t *testing.T) {
	for name, fault := range map[string]func(*testNode){
		"rotten":  func(n *testNode) { n.rot(0, 0) },
		"missing": func(n *testNode) { clear(n.slots) },
		"swapped": func(n *testNode) { n.slots[0].Ino++ },
		"dead":    func(n *testNode) { n.setDead(true) },
		"failing": func(n *testNode) { n.delay("Read", 0, errors.Of(errors.KindIO)) },
		"hanging": func(n *testNode) { n.delay("Read", time.Hour, nil) },
	} {
		inFastParityWorld(t, func(t *testing.T, _ *world, nodes []*testNode, c *Client) {
			fault(nodes[0])
			want, begun := pieces(0, 1, 0b11), time.Now()
			if tryBack(t, c, want[0]) || time.Since(begun) > time.Second {
				t.Errorf("%s: TryGet has succeeded, or has taken %v", name, time.Since(begun))
			}
			must(t, readBack(t.Context(), c, want))
			if synctest.Wait(); name == "rotten" && !nodes[0].damaged.Has(0) {
				t.Error("the node was not told of the damage")
			}
			tryBack(t, c, want[0]) // it may now decode, and checks the bytes if so
		})
	}
}

func TestTryGetDecodesAroundASuspectDisk(t *testing.T) {
	inFastParityWorld(t, func(t *testing.T, _ *world, nodes []*testNode, c *Client) {
		c.suspects.add(nodes[0].Disk, suspectFor)
		if !tryBack(t, c, pieces(0, 1, 0b1)[0]) || nodes[0].reads != 0 {
			t.Errorf("TryGet has failed, or has asked the suspect disk %d times", nodes[0].reads)
		}
	})
}

func TestTryGetWaitsOnceForHangingShards(t *testing.T) {
	inFastParityWorld(t, func(t *testing.T, _ *world, nodes []*testNode, c *Client) {
		nodes[0].delay("Read", time.Hour, nil)
		nodes[1].delay("Read", time.Hour, nil)
		if begun := time.Now(); tryBack(t, c, pieces(0, 1, 0b11)[0]) || time.Since(begun) > getPatience+time.Millisecond {
			t.Errorf("TryGet has succeeded, or has taken %v", time.Since(begun))
		}
	})
}

func TestALateShardLeavesTheBuffersAlone(t *testing.T) {
	inFastParityWorld(t, func(t *testing.T, w *world, nodes []*testNode, c *Client) {
		c.awaitInput = func(net.Conn) bool { return false }
		late := slot.Data{Info: pieces(0, 1, 0b1)[0].Info, Blocks: [][]byte{make([]byte, slot.BlockSize)}}
		if c.TryGet(late) {
			t.Fatal("TryGet succeeded without a reply")
		}
		time.Sleep(getPatience)
		var reads int
		w.locked(func() { reads = nodes[0].reads })
		if reads != 1 || slices.Max(late.Blocks[0]) != 0 {
			t.Errorf("the shard served %d reads, or its late reply has changed the caller's buffer", reads)
		}
	})
}
