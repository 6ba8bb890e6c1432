package poolrpc

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

func TestPutSyncsEveryCopyOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.nodes[2].delay("Sync", time.Second, nil)
		slots := w.store(slices.Concat(pieces(0, 8, slot.Full), pieces(8, 9, 0xf0f0<<40), pieces(9, 10, 1)))
		for _, n := range w.nodes {
			if n.synced != slot.Range(0, 10) || n.syncs != 1 {
				t.Errorf("%s synced %d slots in %d calls", n.Node, n.synced.Count(), n.syncs)
			}
		}
		if sent := w.traffic("loader").sent; sent > 9*slot.PieceBytes {
			t.Errorf("the writer sent %d bytes", sent)
		}
		for _, n := range w.nodes {
			c := w.client(n.Node)
			must(t, readBack(t.Context(), c, append(pieces(3, 4, 0b1010), slots...)))
			if n.reads != 11 {
				t.Errorf("the local copy served %d of 11 reads", n.reads)
			}
			list, err := c.Summary(t.Context(), n.Location, testSegment)
			if !slices.EqualFunc(list, slots, func(i slot.Info, d slot.Data) bool { return i == d.Info }) {
				t.Errorf("summary: %v, %v", list, err)
			}
		}
	})
}

func TestPutBeginsAtTheLocalCopy(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, g := w.writer("n2")
		must(t, c.Put(t.Context(), g, pieces(0, 1, slot.Full)))
		if w.traffic("n1").sent > slot.BlockSize {
			t.Error("n1 is not the end of the chain")
		}
		for _, n := range w.nodes {
			if n.synced != slot.SetOf(0) {
				t.Errorf("%s has synced %d slots, want 1", n.Node, n.synced.Count())
			}
		}
	})
}

var putFaults = map[string]func(*testNode){
	"dead":          func(n *testNode) { n.setDead(true) },
	"dying":         func(n *testNode) { time.AfterFunc(40*time.Millisecond, func() { n.setDead(true) }) },
	"stopping":      func(n *testNode) { time.AfterFunc(40*time.Millisecond, n.server.Close) },
	"stale table":   func(n *testNode) { n.delay("Copies", time.Hour, nil) },
	"hanging write": func(n *testNode) { n.delay("Write", time.Hour, nil) },
	"hanging sync":  func(n *testNode) { n.delay("Sync", time.Hour, nil) },
	"full":          func(n *testNode) { n.delay("Write", 0, errors.Of(errors.KindNoSpace)) },
	"failing sync":  func(n *testNode) { n.delay("Sync", 0, errors.Of(errors.KindIO)) },
}

func TestPutNamesTheGuiltyCopy(t *testing.T) {
	slots := pieces(0, 6, slot.Full)
	for name, fault := range putFaults {
		for guilty := range 3 {
			t.Run(fmt.Sprint(name, guilty), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					c, g := w.writer("client")
					fault(w.nodes[guilty])
					start := time.Now()
					err := c.Put(t.Context(), g, slots)
					if err == nil || time.Since(start) > 2500*time.Millisecond {
						t.Fatalf("after %v: %v", time.Since(start), err)
					}
					_, refusal := c.Grant(t.Context(), 2, 1)
					wantKind(t, refusal, errors.KindUnavailable)
					if !slices.Equal(w.failed, []uint64{uint64(w.nodes[guilty].Disk)}) {
						t.Errorf("the writer names %v after: %v", w.failed, err)
					}
					time.Sleep(failedFor)
					_, err = c.Grant(t.Context(), 3, 1)
					must(t, err)
				})
			})
		}
	}
}

// The writers' chains run in different directions, and have more Puts than a node serves at a time.
func TestPutsSurviveSlowSharedLinks(t *testing.T) {
	for _, rate := range []float64{linkRate, 250e3} {
		inWorld(t, func(t *testing.T, w *world) {
			w.rate, w.packetBytes = rate, 4<<10 // the queues reach about a second
			var puts []func() error
			slots := pieces(0, 2, slot.Run(0, 16))
			for i := range 8 {
				c, g := w.writer(fmt.Sprint("client", i))
				if i%2 == 0 {
					slices.Reverse(g.Copies)
				}
				for range unansweredMax + 2 {
					puts = append(puts, func() error { return c.Put(t.Context(), g, slots) })
				}
			}
			var group errgroup.Group
			for _, put := range puts {
				group.Go(put)
			}
			if err := group.Wait(); err != nil {
				t.Errorf("at %v bytes a second: %v", rate, err)
			}
		})
	}
}

func TestPutIsForwardedOnlyToListedCopies(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, g := w.writer("client")
		w.locked(func() { w.copies = w.copies[:2] })
		wantKind(t, c.Put(t.Context(), g, pieces(0, 1, 1)), errors.KindNotExist)
		if w.traffic("n2").received > 0 {
			t.Error("the unlisted copy was contacted")
		}
	})
}

func TestNodeRefusesDamagedSlot(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		peers, buffers := w.client("client").peers, encodeData(pieces(0, 1, 3)[0])
		buffers[1][5000]++
		q := request{typ: framePut, disk: 1, segment: testSegment, patience: putPatience, slots: 1}
		put, err := newPipes(t.Context(), peers).send(t.Context(), route{w.nodes[0].Address}, q,
			func(send sendFunc) error { return send(buffers) })
		if err == nil {
			err = put.verdict(t.Context())
		}
		if err == nil || len(w.nodes[0].slots) > 0 {
			t.Fatalf("the slot was written: %v", err)
		}
	})
}

func TestPutBlamesNoCopyForItsCaller(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, g := w.writer("client")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		wantKind(t, c.Put(ctx, g, pieces(0, 8, slot.Full)), errors.KindTimeout)
		g.Count = 1
		wantKind(t, c.Put(t.Context(), g, pieces(1, 2, 1)), errors.KindInvalid)
		g.Copies = g.Copies[:1]
		wantKind(t, c.Put(t.Context(), g, pieces(0, 1, 1)), errors.KindInvalid)
		_, err := c.Grant(t.Context(), 2, 1)
		must(t, err)
	})
}

func TestPutReplacesClosedConnections(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, g := w.writer("client")
		for i, n := range w.nodes {
			must(t, c.Put(t.Context(), g, pieces(i, i+1, 1)))
			n.server.Close()
			n.start()
		}
	})
}

func TestFullServerEvictsIdleConnections(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		n, cl := w.nodes[0], w.client("client").cluster
		var tenth time.Time
		for i := range servedConnsMax + 10 {
			c := Dial(cl, Options{})
			t.Cleanup(c.Close)
			_, err := c.Summary(t.Context(), n.Location, testSegment)
			must(t, err)
			if i == 9 {
				tenth = time.Now()
			}
		}
		if synctest.Wait(); len(n.server.conns) != servedConnsMax {
			t.Errorf("%d connections", len(n.server.conns))
		}
		for c := range n.server.conns {
			if c.idleSince.Load() <= tenth.UnixNano() {
				t.Fatal("one of the ten oldest connections is left")
			}
		}
		time.Sleep(idleMax)
		if synctest.Wait(); len(n.server.conns) > 0 {
			t.Errorf("%d connections stay open", len(n.server.conns))
		}
	})
}

func TestPutsFillTheLink(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.socketBytes = 2 * slot.PieceBytes
		w.nodes[2].delay("Sync", 30*time.Millisecond, nil)
		c, g := w.writer("client")
		var group errgroup.Group
		group.SetLimit(4)
		slots, start := pieces(0, 4, slot.Full), time.Now()
		for range 64 {
			group.Go(func() error { return c.Put(t.Context(), g, slots) })
		}
		must(t, group.Wait())
		if share := linkShare(64*len(slots), start); share < 0.95 {
			t.Errorf("the writer got %.2f of its link", share)
		}
	})
}
