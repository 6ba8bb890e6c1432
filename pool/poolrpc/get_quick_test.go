package poolrpc

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/slot"
)

// inFastWorld runs a test with links on which a small read is quick, and with a client that has read once.
func inFastWorld(t *testing.T, slots []slot.Data, test func(*testing.T, *world, *Client)) {
	inWorld(t, func(t *testing.T, w *world) {
		w.locked(func() { w.rate = 1e9 })
		w.store(slots)
		c := w.client("client")
		must(t, readBack(t.Context(), c, pieces(0, 1, 1)))
		test(t, w, c)
	})
}

// tryBack returns what TryGet reports. Its bytes must then be right.
func tryBack(t *testing.T, c *Client, want slot.Data) bool {
	t.Helper()
	buffer := make([]byte, len(want.Blocks)*slot.BlockSize)
	got := slot.Data{Info: want.Info, Blocks: slices.Collect(slices.Chunk(buffer, slot.BlockSize))}
	done := c.TryGet(got)
	if done && !sameData(got, want) {
		t.Fatal("TryGet returned wrong bytes")
	}
	return done
}

// readsByNode returns the nodes' counts of reads, in ascending order.
func (w *world) readsByNode() (reads []int) {
	w.locked(func() {
		for _, n := range w.nodes {
			reads = append(reads, n.reads)
		}
	})
	slices.Sort(reads)
	return reads
}

func TestSmallReadsStayWithOneNode(t *testing.T) {
	slots := pieces(0, 3*batchSlots, 1)
	inFastWorld(t, slots, func(t *testing.T, w *world, c *Client) {
		for i, want := range slots {
			w.locked(func() { w.copies = slices.Concat(w.copies[1:], w.copies[:1]) }) // as in another segment
			c.locations.set(testSegment, nil)
			must(t, readBack(t.Context(), c, slots[i:i+1]))
			if !tryBack(t, c, want) {
				t.Errorf("TryGet has not served slot %d", i)
			}
		}
		if got, want := w.readsByNode(), []int{0, 0, 1 + 2*len(slots)}; !slices.Equal(got, want) {
			t.Errorf("the nodes served %v reads, want %v", got, want)
		}
	})
}

func TestTryGetLeavesTheRestToGet(t *testing.T) {
	slots := pieces(0, 2, slot.Full)
	inFastWorld(t, slots, func(t *testing.T, w *world, c *Client) {
		if tryBack(t, c, slots[0]) {
			t.Error("TryGet served a large read")
		}
		otherOwner := pieces(0, 1, 1)[0]
		otherOwner.Ino++
		if tryBack(t, c, otherOwner) {
			t.Error("TryGet served another file's block")
		}
		for _, n := range w.nodes {
			n.slots[1].Row(0)[0]++
		}
		if tryBack(t, c, pieces(1, 2, 1)[0]) {
			t.Error("TryGet served a damaged block")
		}
		if tryBack(t, c, pieces(2, 3, 1)[0]) {
			t.Error("TryGet served an absent slot")
		}
	})
}

func TestLateReplyKeepsItsConnection(t *testing.T) {
	slots := pieces(0, 1, 1)
	inFastWorld(t, slots, func(t *testing.T, w *world, c *Client) {
		c.awaitInput = func(net.Conn) bool { return false }
		late := slot.Data{Info: slots[0].Info, Blocks: [][]byte{make([]byte, slot.BlockSize)}}
		if c.TryGet(late) {
			t.Fatal("TryGet succeeded without a reply")
		}
		time.Sleep(getPatience)
		if slices.Max(late.Blocks[0]) != 0 {
			t.Error("the late reply has changed the caller's buffer")
		}
		if c.TryGet(late) || slices.Max(w.readsByNode()) != 2 {
			t.Errorf("TryGet has asked a slow node again: %v reads", w.readsByNode())
		}
		idle := 0
		for _, n := range w.nodes {
			for c.peers.take(c.peers.at(n.Address)) != nil {
				idle++
			}
		}
		if idle != 1 {
			t.Errorf("%d connections are idle, want 1", idle)
		}
	})
}

func TestStuckReadsHoldNothingOfTheServer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots, c, n := w.store(pieces(0, 1, 1)), w.client("n0"), w.nodes[0]
		resume := make(chan struct{})
		defer close(resume)
		time.Sleep(2 * stallMax) // the writer's connections end
		w.locked(func() {
			n.fault = func(context.Context, string) error { <-resume; return nil }
		})
		must(t, readBack(t.Context(), c, slots))
		synctest.Wait()
		n.server.mu.Lock()
		conns := len(n.server.conns)
		n.server.mu.Unlock()
		if conns != 0 || len(n.server.gets) != 0 {
			t.Errorf("the stuck read holds %d connections and %d permits", conns, len(n.server.gets))
		}

		time.Sleep(suspectFor)
		done := make(chan error)
		go func() { done <- readBack(t.Context(), c, slots) }()
		time.Sleep(getPatience / 2)
		if len(n.server.gets) != 1 {
			t.Error("the second read is not stuck")
		}
		n.server.Close()
		must(t, <-done)
	})
}

func TestPauseBetweenReadsIsNoHang(t *testing.T) {
	slots := pieces(0, 1, 1)
	inFastWorld(t, slots, func(t *testing.T, w *world, c *Client) {
		time.Sleep(idleMax / 2)
		if !tryBack(t, c, slots[0]) {
			t.Error("the idle connection no longer serves reads")
		}
	})
}
