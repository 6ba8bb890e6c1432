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

func TestThreeReadersFillThreeLinks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots := slices.Repeat(w.store(pieces(0, 24, slot.Full)), 4)
		clients := []*Client{w.client("a"), w.client("b"), w.client("c")}
		var group errgroup.Group
		start := time.Now()
		for _, c := range clients {
			group.Go(func() error { return readBack(t.Context(), c, slots) })
		}
		must(t, group.Wait())
		if share := linkShare(len(slots), start); share < 0.85 {
			t.Errorf("each reader got %.2f of its link", share)
		}
	})
}

func TestSlowLinkCarriesDataOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots := w.store(pieces(0, 48, slot.Full))
		w.locked(func() { w.rate = 100e3 })
		must(t, readBack(t.Context(), w.client("client"), slots))
		if ratio := float64(w.traffic("client").received) / (48 * slot.PieceBytes); ratio > 1.05 {
			t.Errorf("received %.2f times the data", ratio)
		}
	})
}

func TestGetLeavesASilentCopy(t *testing.T) {
	for name, fault := range map[string]func(*testNode){
		"dead":    func(n *testNode) { n.setDead(true) },
		"hanging": func(n *testNode) { n.delay("Read", time.Hour, nil) },
		"failing": func(n *testNode) { n.delay("Read", 300*time.Millisecond, errors.Of(errors.KindIO)) },
	} {
		inWorld(t, func(t *testing.T, w *world) {
			slots, c := w.store(pieces(0, 1, 1)), w.client("client")
			c.LocalNode = "n0"
			fault(w.nodes[0])
			for _, limit := range []time.Duration{700 * time.Millisecond, 10 * time.Millisecond} {
				start := time.Now()
				if must(t, readBack(t.Context(), c, slots)); time.Since(start) > limit {
					t.Errorf("%s: took %v, want at most %v", name, time.Since(start), limit)
				}
			}
		})
	}
}

func TestGetWaitsForDisksThatSpinUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots := w.store(pieces(0, 1, 1))
		for _, n := range w.nodes {
			n.delay("Read", 7*time.Second, nil)
		}
		must(t, readBack(t.Context(), w.client("client"), slots))
	})
}

func TestGetCombinesDamagedCopies(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots, c := w.store(pieces(0, 2, slot.Full)), w.client("n1")
		for i, n := range w.nodes {
			clear(n.slots[1].Row(i))
		}
		must(t, readBack(t.Context(), c, slots))
		if synctest.Wait(); w.nodes[1].damaged != slot.SetOf(1) {
			t.Error("the damage was not reported")
		}
		for _, n := range w.nodes {
			n.slots[1].Row(9)[0]++
		}
		wantKind(t, readBack(t.Context(), c, slots), errors.KindCorrupt)
		if lost, err := c.Probe(t.Context(), w.copies, slots[1].Info); lost != 1<<9 || err != nil {
			t.Errorf("lost blocks %b, %v", lost, err)
		}
		slots[0].Ino++
		wantKind(t, readBack(t.Context(), c, slots[:1]), errors.KindCorrupt)
	})
}

func TestUnreachableIsNotLost(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots, c := w.store(pieces(0, 1, 1)), w.client("client")
		clear(w.nodes[0].slots)
		clear(w.nodes[1].slots)
		w.nodes[2].setDead(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		wantKind(t, readBack(ctx, c, slots), errors.KindTimeout)
		_, err := c.Probe(t.Context(), w.copies, slots[0].Info)
		wantKind(t, err, errors.KindUnavailable)
		time.AfterFunc(time.Minute, func() { w.nodes[2].setDead(false) })
		must(t, readBack(t.Context(), c, slots))

		w.nodes[2].setDead(true)
		time.AfterFunc(time.Minute, c.Close)
		wantKind(t, readBack(t.Context(), c, slots), errors.KindInterrupted)
	})
}

func TestGetFollowsTheTable(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots, c, all := w.store(pieces(0, 1, 1)), w.client("client"), w.copies
		for i, n := range w.nodes {
			w.locked(func() { w.copies = all[i : i+1] })
			must(t, readBack(t.Context(), c, slots))
			clear(n.slots)
		}
		wantKind(t, readBack(t.Context(), c, slots), errors.KindCorrupt)
		w.locked(func() { w.free = slot.SetOf(0) })
		wantKind(t, readBack(t.Context(), c, slots), errors.KindStale)
	})
}

func TestLocationCacheIsBounded(t *testing.T) {
	var cache locationCache
	for id := range slot.SegmentID(2 * locationsMax) {
		if cache.set(id, []source{{}}); cache.get(id) == nil || len(cache.entries) > locationsMax {
			t.Fatalf("%d entries after segment %d", len(cache.entries), id)
		}
	}
}

func TestPullSkipsWhatNoCopyHas(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots := w.store(pieces(0, 40, 0b1101))
		w.nodes[2].setDead(true)
		for i, n := range w.nodes[:2] {
			delete(n.slots, 5)
			delete(n.slots, 6+i)
			n.slots[9].Row(2 * i)[0]++
			n.slots[10].Sums[2*i]++
			n.slots[11+i].Ino++
		}
		start, pulled := time.Now(), 0
		missing, err := w.client("client").Pull(t.Context(), w.copies, testPart, slot.Range(0, 40), func(s *Slot) error {
			want := slots[s.Slot]
			if pulled++; !sameData(s.Data(), want) || !slices.Equal(s.encodeHead(), encodeData(want)[0]) {
				return fmt.Errorf("slot %d is wrong", s.Slot)
			}
			return nil
		})
		if err != nil || missing != slot.SetOf(5) || pulled != 39 || time.Since(start) > 3*patienceMax {
			t.Errorf("pulled %d in %v, missing %v: %v", pulled, time.Since(start), slices.Collect(missing.All()), err)
		}
		if n := w.nodes[0]; n.background == 0 || n.background != n.reads {
			t.Errorf("%d of %d reads were background work", n.background, n.reads)
		}
	})
}

func TestGetReadsAroundBadSectors(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots, c := w.store(pieces(0, 2, slot.Full)), w.client("client")
		for i, n := range w.nodes {
			n.badSectors = 1<<i | 1<<63
		}
		must(t, readBack(t.Context(), c, pieces(0, 2, slot.Run(0, 63))))
		if lost, err := c.Probe(t.Context(), w.copies, slots[1].Info); lost != 1<<63 || err != nil {
			t.Errorf("lost blocks %b, %v", lost, err)
		}
	})
}

func TestPullAsksACopyThatIsDownLast(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.store(pieces(0, 40, 1))
		w.nodes[2].setDead(true)
		from, start := slices.Clone(w.copies), time.Now()
		from[2].Down = true
		missing, err := w.client("client").Pull(t.Context(), from, testPart, slot.Range(0, 40), func(*Slot) error { return nil })
		if err != nil || missing != "" || time.Since(start) > time.Second {
			t.Errorf("%d slots are missing after %v: %v", missing.Count(), time.Since(start), err)
		}
	})
}
