package storage_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/node/storage"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// stripedMask has three rows in a layout of width 2.
const stripedMask = 0b11_1111

// stripedRig has a segment with three live slots, in two data shards and one of parity. Its nodes pull over a network.
type stripedRig struct {
	rig
	network *pooltest.Network
	nodes   []*node // by the index of their shard
	segment slot.SegmentID
}

func runStriped(t *testing.T, test func(stripedRig)) {
	run(t, func(plain rig) {
		network, err := pooltest.NewNetwork(plain.Cluster)
		plain.ok(err)
		plain.Cleanup(network.Close)
		r := stripedRig{rig: plain, network: network, segment: 1}
		for _, name := range []string{"a", "b", "c"} {
			n := &node{disk: newDisk()}
			n.options = storage.Options{Node: name, Data: r.TempDir(), Disks: []string{"/d"}, Machine: simdisk.Mounts{"/d": n.disk}}
			r.connect(n)
			r.Cleanup(func() { n.Close() })
			n.id = slot.DiskID(n.Reports()[0].Id)
			r.nodes = append(r.nodes, n)
		}
		r.ok(r.Change(table.CreateSegment{Slots: 3, Width: 2, Disks: r.disks(0, 1, 2)},
			table.GrantSlots{Number: 1, Segment: r.segment, Count: 3}))
		var events table.Events
		for n := range 3 {
			r.ok(network.Put(r.Context(), r.piece(n)))
			events.Adopt(ref(r.segment, n), slot.Mask(stripedMask).Count())
		}
		r.ok(r.Record(events))
		settle()
		test(r)
	})
}

// connect starts a node on the network.
func (r stripedRig) connect(n *node) {
	n.options.Cluster = r.network.Connect(n.options.Node)
	r.start(n)
	r.network.Serve(n.options.Node, n.Service)
}

func (r stripedRig) disks(nodes ...int) (ids []slot.DiskID) {
	for _, i := range nodes {
		ids = append(ids, r.nodes[i].id)
	}
	return ids
}

func (r stripedRig) piece(n int) slot.Data {
	return pooltest.Slot(ref(r.segment, n), stripedMask, 1).Data()
}

// settled checks that the table lists so many copies, all complete, and has no orders left.
func (r stripedRig) settled(copies int) *table.Segment {
	r.Helper()
	settle()
	t, _ := r.Table()
	s := t.Segment(r.segment)
	isIncomplete := func(c table.Copy) bool { return !c.Complete() }
	if len(s.Copies) != copies || slices.ContainsFunc(s.Copies, isIncomplete) || len(t.Discards) > 0 {
		r.Fatalf("the copies are %v, and the orders %v", s.Copies, t.Discards)
	}
	return s
}

// readsWithoutEach reads the held slots from one layout, without each of its copies in turn.
func (r stripedRig) readsWithoutEach(width int) {
	r.Helper()
	t, _ := r.Table()
	s := t.Segment(r.segment)
	for _, absent := range s.Copies {
		visible := func(c table.Copy) bool { return c.Shard.Width() == width && c != absent }
		for n := range s.Held().All() {
			got := pooltest.Slot(ref(r.segment, n), stripedMask, 2).Data()
			r.ok(r.network.ReadFrom(visible, func(from pool.Reader) error {
				return from.Get(r.Context(), []slot.Data{got}, pool.GetOptions{})
			}))
			if !slices.EqualFunc(got.Blocks, r.piece(n).Blocks, bytes.Equal) {
				r.Fatalf("slot %d has wrong bytes without %v", n, absent)
			}
		}
	}
}

func TestADiskHasTwoLayoutsUntilAnOrderNamesOne(t *testing.T) {
	for removed, test := range map[int]struct{ kept, copies int }{1: {kept: 2, copies: 3}, 2: {kept: 1, copies: 2}} {
		runStriped(t, func(r stripedRig) {
			r.ok(r.Change(table.AddLayout{Segment: r.segment, Width: 1, Disks: r.disks(0, 2)}))
			r.settled(5)
			r.readsWithoutEach(1)
			r.readsWithoutEach(2)
			r.ok(r.Change(table.RemoveLayout{Segment: r.segment, Width: removed}))
			r.settled(test.copies)
			r.readsWithoutEach(test.kept)
			if n := r.nodes[0].disk.CountBlock(r.piece(0).Blocks[0]); n != 1 {
				r.Errorf("without width %d, the disk has a block %d times", removed, n)
			}
		})
	}
}

func TestAFreeSlotIsPunchedInEachPart(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		r.ok(r.Change(table.AddLayout{Segment: r.segment, Width: 1, Disks: r.disks(0, 2)}))
		r.settled(5)
		r.free(ref(r.segment, 1))
		r.settled(5)
		r.readsWithoutEach(1)
		r.readsWithoutEach(2)
		if n := r.nodes[0].disk.CountBlock(r.piece(1).Blocks[0]); n != 0 {
			r.Errorf("the disk has a block of the free slot %d times", n)
		}
	})
}

func TestAnUnlistedShardIsReportedBesideAListedOne(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		a := r.nodes[0]
		r.ok(r.Change(table.AddCopy{Segment: r.segment, Disk: a.id, Shard: slot.ShardOf(2, 3)}))
		s := r.settled(4)
		name := s.NameOf(s.Copies[3])
		r.ok(r.Change(table.RemoveCopy(name), table.EndDiscard(name)))
		settle()
		unlisted := r.LastReport("a").Strays
		if len(unlisted) != 1 || uint64(unlisted[0].Copy.Shard) != name.Shard.Code() || slot.Set(unlisted[0].Slots) != s.Held() {
			r.Fatal(unlisted)
		}
		r.ok(r.Change(table.DiscardUnlisted(name)))
		r.settled(3)
		r.readsWithoutEach(2)
		_, err := a.Summary(r.Context(), a.id, slot.Part{Segment: r.segment, Shard: name.Shard})
		r.fails(err, errors.KindNotExist, "no copy")
	})
}

func TestAScrubRepairsAShardFromDamagedOnes(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		blocks := r.piece(1).Blocks
		if r.nodes[0].disk.RotBlock(blocks[0])+r.nodes[1].disk.RotBlock(blocks[3]) != 2 {
			r.Fatal("the blocks are not in their shards")
		}
		reply, err := r.nodes[0].Scrub(r.Context(), nil)
		r.ok(err)
		if d := reply.Disks[0]; d.DamagedSlots != 1 || d.RepairedSlots != 1 {
			r.Error(d)
		}
		_, err = r.nodes[1].Scrub(r.Context(), nil)
		r.ok(err)
		r.settled(3)
		r.readsWithoutEach(2)
	})
}

func TestAShardWaitsForEnoughSources(t *testing.T) {
	runStriped(t, func(r stripedRig) {
		b, added := r.nodes[1], slot.ShardOf(2, 3)
		b.Close()
		r.nodes[0].disk.RotBlock(r.piece(1).Blocks[2])
		r.ok(r.Change(table.AddCopy{Segment: r.segment, Disk: r.nodes[2].id, Shard: added}))
		time.Sleep(time.Minute)
		t, _ := r.Table()
		if c := t.Segment(r.segment).Copies[3]; c.Pending || c.Missing != slot.SetOf(1) {
			r.Fatalf("the shard is pending: %v, and lacks %08b", c.Pending, []byte(c.Missing))
		}
		r.connect(b)
		time.Sleep(5 * time.Minute)
		r.settled(4)
		r.readsWithoutEach(2)
	})
}
