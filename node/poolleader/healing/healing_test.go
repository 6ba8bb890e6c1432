package healing

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// world carries out plans. Its nodes finish their pulls in random order.
type world struct {
	table.Table
	t      *testing.T
	random *rand.Rand
	index  uint64
	broken map[slot.DiskID]Condition
	pulled uint64 // blocks
	put    uint64 // blocks of new data, with all their shards

	narrowing   Narrowing
	conversions int // that have begun

	marginFraction uint64 // 0: the disks have no margin
}

// newWorld has one node for each size, which is in slots.
func newWorld(t *testing.T, copies int, sizes ...uint64) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(1, 0)), broken: map[slot.DiskID]Condition{}}
	w.apply(table.SetSettings{Copies: copies})
	for i, size := range sizes {
		w.addDisk(i+1, size, table.DiskActive)
	}
	return w
}

func (w *world) apply(changes ...table.Change) {
	w.t.Helper()
	w.index++
	if err := w.Apply(table.Entry{Index: w.index, Writer: 1}, changes...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) addDisk(node int, slots uint64, state table.DiskState) slot.DiskID {
	d := table.SetDisk{ID: slot.DiskID(len(w.Disks) + 1), Node: fmt.Sprint(node),
		Blocks: slots * slot.Blocks, State: state}
	w.apply(table.SetNode{ID: d.Node}, d)
	return d.ID
}

func (w *world) conditions() map[slot.DiskID]Condition {
	all := map[slot.DiskID]Condition{}
	for _, d := range w.Disks {
		c, broken := w.broken[d.ID]
		if !broken {
			c = Condition{Working: true, Readable: true, Checked: true}
		}
		if w.DiskBlocks[d.ID] > d.Blocks {
			w.t.Fatalf("disk %v is overfull", d.ID)
		}
		c.Size, c.Free = d.Blocks, d.Blocks-w.DiskBlocks[d.ID]
		if w.marginFraction > 0 {
			c.Margin = min(c.Free, d.Blocks/w.marginFraction)
			c.Free -= c.Margin
		}
		all[d.ID] = c
	}
	return all
}

// write fills new segments, and returns the slots for which there was no room.
func (w *world) write(slots int) int {
	for slots > 0 {
		r := placement.Request{Slots: slots}
		r.Scheme, r.Disks = w.writable()
		c, ok := placement.Choose(r)
		if !ok {
			break
		}
		id, count := w.NextSegment(), min(c.Slots, c.SegmentSlots)
		w.apply(table.CreateSegment{Slots: c.SegmentSlots, Width: c.Width, Disks: c.Disks},
			table.GrantSlots{Segment: id, Count: count})
		var events table.Events
		for n := range count {
			events.Adopt(slot.Ref{Segment: id, Slot: n}, slot.PieceBlocks)
		}
		events.EndGrants(0, 0)
		draft, err := w.Prepare(1, events)
		if err != nil {
			w.t.Fatal(err)
		}
		draft.Commit(w.index)
		slots -= count
		w.put += uint64(count * slot.PieceBlocks * len(c.Disks) / c.Width)
	}
	return slots
}

// writable returns the layouts and the disks for new data.
func (w *world) writable() (placement.Scheme, []placement.Disk) {
	var disks []placement.Disk
	conditions, nodes := w.conditions(), map[string]bool{}
	for _, d := range w.Disks {
		if c := conditions[d.ID]; c.Working && !w.IsOutside(d) {
			nodes[w.DomainOf(d)] = true
			disks = append(disks, placement.Disk{ID: d.ID, Domain: w.DomainOf(d), Size: d.Blocks, Free: c.Free})
		}
	}
	return SchemeOf(w.Settings).On(len(nodes)), disks
}

func (w *world) plan() Plan { return Next(&w.Table, w.conditions(), w.narrowing) }

// run returns the first plan without a step.
func (w *world) run() Plan {
	w.t.Helper()
	for range 1000 {
		plan := w.plan()
		if len(plan.Changes) == 0 && !plan.Pulling {
			return plan
		}
		w.carryOut(plan)
	}
	w.t.Fatal("the work does not end")
	return Plan{}
}

func (w *world) isGood(c table.Copy) bool {
	condition, broken := w.broken[c.Disk]
	return c.Complete() && (!broken || condition.Working)
}

// carryOut applies a plan, and finishes some pulls.
func (w *world) carryOut(plan Plan) {
	w.t.Helper()
	before := w.Clone()
	w.apply(plan.Changes...)
	w.narrowing = w.narrowing.After(plan, 0, NarrowAfter)
	for _, change := range plan.Changes {
		if _, converts := change.(table.AddLayout); converts {
			w.conversions++
		}
	}
	for _, s := range w.Segments {
		for _, domains := range []table.Domains{w.Domains(), w.AcrossDisks()} {
			spare := domains.SpareShards(before.Segment(s.ID), w.isGood)
			if domains.SpareShards(s, w.isGood) < min(spare, w.Spare()) {
				w.t.Fatalf("a plan has made %+v of %+v", s, before.Segment(s.ID))
			}
		}
		for _, c := range s.Copies {
			if c.Pending && w.isGood(table.Copy{Disk: c.Disk}) && w.random.IntN(2) == 0 {
				w.apply(table.SetMissing{Copy: s.NameOf(c)})
				w.pulled += s.LiveBlocks / uint64(c.Shard.Width())
			}
		}
	}
}

func (w *world) finish() {
	w.t.Helper()
	if plan := w.run(); plan.Unfinished > 0 {
		w.t.Fatalf("work is left: %+v", plan)
	}
	for _, s := range w.Segments {
		if len(s.Copies) != w.Copies || !w.Surplus(s, table.Copy{}, table.AnyCopy) {
			w.t.Fatalf("wrong copies: %+v", s)
		}
	}
	w.wantRedundant()
}

func TestAllDisksHealADeadNode(t *testing.T) {
	w := newWorld(t, 3, 1000, 1000, 1000, 1000, 1000, 1000)
	w.write(1000)
	w.broken[1] = Condition{}
	if plan := w.run(); w.pulled > 0 || plan.HealBlocks == 0 {
		t.Fatalf("the plan does not wait for a silent node: %+v", plan)
	}
	w.broken[1] = Condition{Gone: true}
	targets, plan := map[slot.DiskID]bool{}, w.plan()
	for _, c := range plan.Changes {
		if add, ok := c.(table.AddCopy); ok {
			targets[add.Disk] = true
		}
	}
	if w.finish(); len(targets) < 3 || w.DiskBlocks[1] > 0 || w.pulled != plan.HealBlocks {
		t.Errorf("%v pulled %d blocks of %d", targets, w.pulled, plan.HealBlocks)
	}
	clear(w.broken)
	if w.finish(); w.DiskBlocks[1] == 0 {
		t.Error("the node stays empty after its return")
	}
}

func TestANewDiskGetsItsIdealUse(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		size := func() uint64 { return 400 + random.Uint64N(1600) }
		w := newWorld(t, 2+random.IntN(2), size(), size(), size(), size())
		w.write(600 + random.IntN(2000))
		if w.finish(); w.pulled > 0 {
			t.Errorf("seed %d: %d blocks moved without a cause", seed, w.pulled)
		}
		id := w.addDisk(3+random.IntN(4), size(), table.DiskFilling)
		ideal := float64(newPlanner(&w.Table, w.conditions()).disks[id].ideal)
		if w.finish(); float64(w.pulled) > 1.2*ideal || float64(w.DiskBlocks[id]) < 0.5*ideal {
			t.Errorf("seed %d: %d blocks moved, and the disk has %d of its %v", seed, w.pulled, w.DiskBlocks[id], ideal)
		}
	}
}

func TestAnAcceptedDrainFinishes(t *testing.T) {
	accepted := 0
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		size := func() uint64 { return 120 + random.Uint64N(1800) }
		w := newWorld(t, 2+random.IntN(2), size(), size(), size(), size())
		w.addDisk(1+random.IntN(5), size(), table.DiskActive)
		w.write(200 + random.IntN(2000))
		if Shortfall(&w.Table, w.conditions(), []slot.DiskID{1}) > 0 {
			continue
		}
		accepted++
		w.apply(table.SetDiskState{Disk: 1, To: table.DiskDraining})
		if plan := w.run(); w.DiskBlocks[1] > 0 {
			t.Errorf("seed %d: %+v", seed, plan)
		}
	}
	if accepted < 30 || accepted > 90 {
		t.Errorf("%d drains were accepted", accepted)
	}
}

func TestChangeOfCopies(t *testing.T) {
	w := newWorld(t, 2, 500, 1000, 1000, 2000)
	w.write(900)
	w.apply(table.SetSettings{Copies: 3})
	w.finish()
	w.apply(table.SetSettings{Copies: 2})
	for _, d := range w.Disks {
		w.broken[d.ID] = Condition{Working: true}
	}
	if w.run(); len(w.Discards) > 0 {
		t.Error("a removal relies on disks that may have been rolled back")
	}
	clear(w.broken)
	w.finish()
	if left := w.write(2250 - 900); left > 225 {
		t.Errorf("%d slots are wasted", left)
	}
}

// A copy that lacks a slot may have all but one of its blocks, and a new copy has none.
func TestADrainKeepsTheRemainsOfADamagedSlot(t *testing.T) {
	w := newWorld(t, 2, 1000, 1000, 1000)
	w.write(4)
	w.apply(table.SetDiskState{Disk: 1, To: table.DiskDraining})
	w.apply(w.plan().Changes...)
	for _, c := range w.Segments[0].Copies {
		w.apply(table.SetMissing{Copy: table.CopyName{Disk: c.Disk, Segment: 1, ID: c.ID}, Missing: slot.SetOf(2)})
	}
	if plan := w.run(); len(w.Segments[0].Copies) != 3 || plan.HealBlocks == 0 {
		t.Fatalf("%+v remains of %+v", plan, w.Segments[0])
	}
	w.Segments[0].Dropped = slot.SetOf(2)
	w.apply(table.FreeSlots{Segment: 1, Slots: slot.SetOf(2)})
	if w.finish(); w.DiskBlocks[1] > 0 {
		t.Errorf("the drain does not end: %+v", w.Segments[0])
	}
}

var slowDisk = Condition{Working: true, Readable: true, Checked: true, Slow: true}

func TestASlowDiskIsFilledOnlyAfterItsRecovery(t *testing.T) {
	w := newWorld(t, 2, 1000, 1000, 1000)
	w.write(900)
	id := w.addDisk(4, 1000, table.DiskFilling)
	w.broken[id] = slowDisk
	if w.finish(); w.pulled > 0 || w.plan().RebalanceBlocks > 0 {
		t.Errorf("%d blocks have moved, and the plan is %+v", w.pulled, w.plan())
	}
	clear(w.broken)
	if w.finish(); w.DiskBlocks[id] == 0 {
		t.Error("the disk stays empty")
	}
}

func TestHealingUsesASlowDiskLast(t *testing.T) {
	w := newWorld(t, 2, 1000, 1000, 1000)
	w.write(600)
	id := w.addDisk(4, 1000, table.DiskActive)
	w.broken[id], w.broken[1] = slowDisk, Condition{Gone: true}
	if w.finish(); w.DiskBlocks[id] > 0 {
		t.Errorf("the slow disk has got %d blocks", w.DiskBlocks[id])
	}
	w.broken[2] = Condition{Gone: true}
	w.finish() // only the slow disk can take the second copies
}
