package storage_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"dfs/node/storage"
	"dfs/pool"
	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/stripe"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
)

// withWrongParity adds a segment of three slots. The last row of the second slot has wrong parity, which fits its checksum.
func (r stripedRig) withWrongParity() stripedRig {
	r.segment++
	r.ok(r.Change(table.CreateSegment{Slots: 3, Width: 2, Disks: r.disks(0, 1, 2)},
		table.GrantSlots{Number: 2, Segment: r.segment, Count: 3}))
	var events table.Events
	coder := stripe.NewCoder()
	for n := range 3 {
		for index, to := range r.nodes {
			shard := poolrpc.NewSlot()
			shard.Shard = slot.ShardOf(2, index)
			r.ok(coder.Cut(&pooltest.Slot(ref(r.segment, n), stripedMask, 1).Image, &shard.Image))
			if n == 1 && shard.Shard.IsParity() {
				shard.Row(2)[17]++
				shard.SetParitySums(shard.Row)
			}
			r.ok(r.Put(r.Context(), to.id, shard))
		}
		events.Adopt(ref(r.segment, n), slot.Mask(stripedMask).Count())
	}
	r.ok(r.Record(events))
	settle()
	return r
}

// scrubs checks what a scrub of the node with the parity finds and repairs.
func (r stripedRig) scrubs(repaired uint64) {
	r.Helper()
	reply, err := r.nodes[2].Scrub(r.Context(), nil)
	r.ok(err)
	if d := reply.Disks[0]; d.DamagedSlots != repaired || d.RepairedSlots != repaired || d.Problem != "" {
		r.Fatalf("want %d repaired slots: %v", repaired, d)
	}
}

func TestAScrubReplacesWrongParity(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		r = r.withWrongParity()
		r.scrubs(1)
		r.settled(3)
		r.readsWithoutEach(2)
		r.scrubs(0)
	})
}

func TestParityIsKeptWhileItsDataIsUnreadable(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		r = r.withWrongParity()
		r.nodes[0].Close()
		r.scrubs(0)
		r.connect(r.nodes[0])
		r.scrubs(1)
		r.readsWithoutEach(2)
	})
}

// countingCluster counts the slots that a node asks the others for.
type countingCluster struct {
	storage.Cluster
	slots *atomic.Int64
}

func (c countingCluster) Pull(ctx context.Context, from []pool.Location, part slot.Part, slots slot.Set,
	each func(*poolrpc.Slot) error) (slot.Set, error) {
	c.slots.Add(int64(slots.Count()))
	return c.Cluster.Pull(ctx, from, part, slots, each)
}

func TestPeriodicScrubsCompareEachSlotOnce(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		r = r.withWrongParity()
		n, pulled := r.nodes[2], new(atomic.Int64)
		// The replaced slot is compared again.
		for pass, want := range []int64{6, 1, 0} {
			n.Close()
			r.makeScrubDue(n)
			n.options.Cluster = countingCluster{r.network.Connect(n.options.Node), pulled}
			r.start(n)
			r.network.Serve(n.options.Node, n.Service)
			time.Sleep(2 * time.Minute)
			if got := pulled.Swap(0); got != want || n.Reports()[0].ScrubbedUnix == 0 {
				r.Errorf("pass %d has pulled %d slots, want %d: %v", pass, got, want, n.Reports()[0])
			}
		}
		r.readsWithoutEach(2)
		r.scrubs(0)
		if got := pulled.Load(); got != 6 {
			r.Errorf("the command has pulled %d slots, want all", got)
		}
	})
}

// makeScrubDue makes a pass due on the disk of a stopped node.
func (r rig) makeScrubDue(n *node) {
	d, err := disk.Open(r.Context(), n.options.Machine, "/d", "")
	r.ok(err)
	defer d.Close()
	r.ok(d.SaveScrub(r.Context(), disk.ScrubPosition{Started: time.Now(), Next: 1}))
}
