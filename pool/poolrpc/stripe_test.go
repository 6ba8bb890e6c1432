package poolrpc

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// mixedPieces returns a run of full slots, and sparse ones of which some shards have only the head.
func mixedPieces() []slot.Data {
	return slices.Concat(pieces(0, 5, slot.Full), pieces(5, 6, 1), pieces(6, 7, 1<<63), pieces(7, 8, 0xf0d6<<20))
}

func sameShard(a, b *Slot) bool {
	return a.Head == b.Head && slices.EqualFunc(rowsAt(a.Rows(), a.Row), rowsAt(b.Rows(), b.Row), bytes.Equal)
}

func TestAStripedPutSyncsEveryShard(t *testing.T) {
	coder, slots := stripe.NewCoder(), mixedPieces()
	for width := 2; width <= slot.WidthMax; width++ {
		for slow := range width + slot.ParityMax {
			inWorld(t, func(t *testing.T, w *world) {
				nodes := w.newLayout(width, slot.ParityMax)
				nodes[slow].delay("Sync", time.Second, nil)
				w.store(slots)
				for _, n := range nodes {
					if n.synced != slot.Range(0, len(slots)) || n.syncs != 1 {
						t.Fatalf("shard %v synced %d slots in %d calls", n.Shard, n.synced.Count(), n.syncs)
					}
				}
				for _, d := range slots {
					if n := nodes[slow]; !sameShard(n.slots[d.Slot], shardOf(coder, d, n.Shard)) {
						t.Errorf("shard %v of slot %d is wrong", n.Shard, d.Slot)
					}
				}
			})
		}
	}
}

func TestStripedPutsTakeTurnsAndCrossTheWritersLinkOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(3, 2)
		c, g := w.writer("client")
		for n := range nodes {
			must(t, c.Put(t.Context(), g, pieces(n, n+1, slot.Full)))
		}
		if ratio := float64(w.traffic("client").sent) / float64(len(nodes)*slot.PieceBytes); ratio > 1.01 {
			t.Errorf("the writer sent %.2f times the data", ratio)
		}
		for _, n := range nodes {
			if pieces := float64(w.traffic(n.Node).sent) / slot.PieceBytes; pieces < 1.3 || pieces > 1.4 {
				t.Errorf("%s sent %.2f pieces, want the four other shards of one", n.Node, pieces)
			}
		}
	})
}

// The first Put of each writer begins at the first shard, so each fault meets the node that cuts, and two others.
func TestAStripedPutNamesTheGuiltyShard(t *testing.T) {
	slots := pieces(0, 6, slot.Full)
	for name, fault := range putFaults {
		for guilty := range 3 {
			t.Run(fmt.Sprint(name, guilty), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					nodes := w.newLayout(2, 1)
					c, g := w.writer("client")
					c.(*writer).rotation = len(nodes) - 1
					fault(nodes[guilty])
					start := time.Now()
					err := c.Put(t.Context(), g, slots)
					if err == nil || time.Since(start) > 2500*time.Millisecond {
						t.Fatalf("after %v: %v", time.Since(start), err)
					}
					if failed := c.(*writer).failed.list(); !slices.Equal(failed, []slot.DiskID{nodes[guilty].Disk}) {
						t.Errorf("the writer names %v after: %v", failed, err)
					}
				})
			})
		}
	}
}

// Each node is asked to cut more Puts than it does at a time, and each of these needs all other nodes.
func TestCrossingStripesDoNotDeadlock(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(2, 1)
		w.socketBytes = 4 << 10
		slots := pieces(0, 2*queuedShardsMax+2, 0b11)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var puts []func() error
		for i := range servedPutsMax + servedCutsMax {
			c, g := w.writer(fmt.Sprint("client", i))
			for range nodes {
				puts = append(puts, func() error { return c.Put(ctx, g, slots) })
			}
		}
		var group errgroup.Group
		for _, put := range puts {
			group.Go(put)
		}
		must(t, group.Wait())
	})
}

func TestAStripeIsSentOnlyToListedShards(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(2, 2)
		c, g := w.writer("client")
		c.(*writer).rotation = len(nodes) - 1
		w.locked(func() { w.copies[3].Shard = slot.Whole })
		wantKind(t, c.Put(t.Context(), g, pieces(0, 1, 1)), errors.KindNotExist)
		if w.traffic(nodes[3].Node).received > 0 {
			t.Error("the unlisted shard was contacted")
		}
		g.Copies = g.Copies[:2]
		wantKind(t, c.Put(t.Context(), g, pieces(0, 1, 1)), errors.KindInvalid)
	})
}

// A disk may move to another node while a writer has a grant on it.
func TestAStripeWithTwoShardsOnOneNodeIsWritten(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(2, 1)
		c, g := w.writer("client")
		c.(*writer).rotation = len(nodes) - 1
		nodes[1].server.Handle(oneBox{nodes[1]})
		w.locked(func() { w.copies[2].Node, w.copies[2].Address = nodes[1].Node, nodes[1].Address })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		must(t, c.Put(ctx, g, pieces(0, 8, 0b11)))
		if synced := nodes[2].synced.Count(); synced != 8 {
			t.Errorf("the moved disk has synced %d slots", synced)
		}
	})
}

func TestNodeRefusesDamagedShard(t *testing.T) {
	for index := range 3 {
		inWorld(t, func(t *testing.T, w *world) {
			n := w.newLayout(2, 1)[index]
			s := shardOf(stripe.NewCoder(), pieces(0, 1, 0b1111)[0], n.Shard)
			s.Row(1)[9]++
			q := request{typ: framePut, disk: n.Disk, segment: testSegment, shard: n.Shard, patience: putPatience, slots: 1}
			put, err := newPipes(t.Context(), w.client("client").peers).send(t.Context(), route{n.Address}, q,
				func(send sendFunc) error { return send(s.encodeRows(Supply{Rows: s.Rows(), HasHead: true})) })
			if err == nil {
				err = put.verdict(t.Context())
			}
			if err == nil || len(n.slots) > 0 {
				t.Fatalf("shard %v was written: %v", n.Shard, err)
			}
		})
	}
}
