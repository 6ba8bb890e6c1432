package healing

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/tier"
)

const night = 12 * time.Hour

// pass lets the pool finish its work, and then lets so much time pass.
func (w *world) pass(elapsed time.Duration) {
	w.t.Helper()
	plan := w.run()
	w.narrowing = w.narrowing.After(plan, 0, NarrowAfter).After(plan, elapsed, NarrowAfter)
}

// room returns the blocks of new data that the working disks can take.
func (w *world) room() uint64 {
	scheme, disks := w.writable()
	return scheme.Slots(disks) * slot.PieceBlocks
}

// dataOn returns the blocks of a disk's shards, without their heads.
func (w *world) dataOn(id slot.DiskID) (blocks uint64) {
	for _, s := range w.Segments {
		if i := s.CopyOn(id); i >= 0 {
			blocks += s.LiveBlocks / uint64(s.Copies[i].Shard.Width())
		}
	}
	return blocks
}

// wantRedundant checks the table itself, because a planner that does nothing also reports that nothing is left to do.
func (w *world) wantRedundant() {
	w.t.Helper()
	if w.LiveBlocks == 0 {
		w.t.Fatal("the pool has no data")
	}
	for _, s := range w.Segments {
		if spare := w.SpareShards(s, w.isGood); spare < w.Spare() {
			w.t.Fatalf("a segment has %d spare shards, want %d: %+v", spare, w.Spare(), s.Copies)
		}
	}
}

// household is a pool without a spare node. Each node has one disk, whose size is in slots.
type household struct {
	parity      int
	sizes       []uint64
	percentFull uint64
	victim      slot.DiskID
	mustWiden   bool // the data of the nights strands enough space for a widening
}

func households() []household {
	all := []household{
		{parity: 1, sizes: []uint64{1600, 800, 160}, percentFull: 80, victim: 3},
		{parity: 1, sizes: []uint64{3200, 1600, 1600}, percentFull: 60, victim: 2},
		{parity: 1, sizes: []uint64{3200, 1600, 1600}, percentFull: 40, victim: 3},
		{parity: 1, sizes: equal(3, 1000), percentFull: 30, victim: 1, mustWiden: true},
		{parity: 2, sizes: equal(6, 1000), percentFull: 50, victim: 1},
	}
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 4))
		h := household{parity: 1 + random.IntN(2), percentFull: 10 + random.Uint64N(75)}
		for range h.parity + 2 + random.IntN(3) {
			h.sizes = append(h.sizes, 800<<random.IntN(4))
		}
		h.victim = slot.DiskID(1 + random.IntN(len(h.sizes)))
		all = append(all, h)
	}
	return all
}

func eachHousehold(t *testing.T, test func(t *testing.T, h household, w *world)) {
	for _, h := range households() {
		t.Run(fmt.Sprint(h), func(t *testing.T) {
			w := newParityWorld(t, h.parity, h.sizes...)
			w.write(int(w.room() / slot.PieceBlocks * h.percentFull / 100))
			w.run()
			w.put, w.pulled = 0, 0
			test(t, h, w)
		})
	}
}

func TestANightsOutageConvertsNoOldData(t *testing.T) {
	eachHousehold(t, func(t *testing.T, h household, w *world) {
		before := w.LiveBlocks
		for _, percent := range []uint64{1, 1, 1, 5, 1, 20, 1, 1} { // the large ones make the pool widen in the morning
			w.broken[h.victim] = dead
			conversions := w.conversions
			if plan := w.run(); plan.HealBlocks == 0 && w.dataOn(h.victim) > 0 {
				t.Fatalf("the plan overlooks the outage: %+v", plan)
			}
			w.write(int(before / slot.PieceBlocks * percent / 100))
			w.pass(night)
			if w.conversions > conversions {
				t.Fatalf("%d segments were converted in the night", w.conversions-conversions)
			}
			clear(w.broken)
			w.pass(night)
			w.wantRedundant()
		}
		percentWide := w.percentAs(len(h.sizes)-h.parity, h.parity)
		if h.mustWiden && (w.conversions == 0 || percentWide < 95) {
			t.Errorf("after %d conversions, %d%% of the data have the full width", w.conversions, percentWide)
		}
		limit := float64(3 + h.parity) // parity 2 may need three copies at night, and 2+2 later
		written, cost := w.LiveBlocks-before, w.put+w.pulled
		t.Logf("%d blocks for %d: %.2f", cost, written, float64(cost)/float64(written))
		if float64(cost) > limit*float64(written) {
			t.Errorf("the disks wrote %d blocks for %d new ones", cost, written)
		}
	})
}

func TestReplacingADiskCostsOneRebuild(t *testing.T) {
	const delivery = 48 * time.Hour
	forget := func(w *world, old table.Disk) { w.apply(table.Forget{Disks: []slot.DiskID{old.ID}}) }
	add := func(w *world, old table.Disk) {
		w.apply(table.SetNode{ID: old.Node}, table.SetDisk{ID: 99, Node: old.Node, Blocks: old.Blocks, State: table.DiskFilling})
	}
	die := func(w *world, old table.Disk) { w.broken[old.ID] = dead }
	drain := func(w *world, old table.Disk) { w.apply(table.SetDiskState{Disk: old.ID, To: table.DiskDraining}) }
	wait := func(w *world, _ table.Disk) { w.pass(delivery) }
	for name, steps := range map[string][]func(*world, table.Disk){
		"forget first": {die, forget, wait, add},
		"add first":    {die, wait, add, wait, forget},
		"drain":        {add, drain, wait, forget},
	} {
		t.Run(name, func(t *testing.T) {
			eachHousehold(t, func(t *testing.T, h household, w *world) {
				old, _ := w.Disk(h.victim)
				data := w.dataOn(old.ID)
				for _, step := range steps {
					step(w, old)
				}
				plan := w.run()
				w.wantRedundant()
				t.Logf("%d blocks for %d: %.2f", w.pulled, data, float64(w.pulled)/float64(data))
				if w.pulled > data*13/10 || plan.Unfinished > 0 {
					t.Errorf("the disks wrote %d blocks to replace %d: %+v", w.pulled, data, plan)
				}
			})
		})
	}
}

func TestABoxThatNeverReturns(t *testing.T) {
	tier.Slow(t)
	for _, isForgotten := range []bool{false, true} {
		eachHousehold(t, func(t *testing.T, h household, w *world) {
			w.broken[h.victim] = dead
			if isForgotten {
				w.apply(table.Forget{Disks: []slot.DiskID{h.victim}})
			}
			w.pass(NarrowAfter - time.Hour)
			if plan := w.run(); plan.Converting || plan.AwaitDiskBlocks == 0 {
				t.Fatalf("the data does not wait: %+v", plan)
			}
			roomBefore := w.room()
			w.pulled = 0
			w.pass(time.Hour)
			if h.parity == 2 { // the data still has redundancy, so the operator has to ask
				w.narrowing.Domains = len(h.sizes) - 1
			}
			plan, room := w.run(), w.room()
			usable := w.LiveBlocks + room
			t.Logf("%d%% of the usable space is left, of %d%%; %.2f blocks written for each", 100*room/usable,
				100*roomBefore/(w.LiveBlocks+roomBefore), float64(w.pulled)/float64(w.LiveBlocks))
			if room < min(usable/10, roomBefore) || w.pulled > uint64(1+h.parity)*w.LiveBlocks {
				t.Errorf("narrowing wrote %d blocks, and left %d of %d", w.pulled, room, roomBefore)
			}
			if plan.HealBlocks > 0 && room > usable/5 {
				t.Errorf("narrowing has stopped with %d of %d blocks left: %+v", room, usable, plan)
			}
		})
	}
}

func TestADecisionDoesNotCoverAFurtherOutage(t *testing.T) {
	w := newParityWorld(t, 2, equal(6, 1000)...)
	w.write(1000)
	w.apply(table.Forget{Disks: []slot.DiskID{1}})
	w.narrowToListedDomains()
	w.broken[2] = dead
	if w.pass(night); w.pulled > 0 {
		t.Fatalf("%d blocks were pulled in the night", w.pulled)
	}
	clear(w.broken)
	w.wantAll(3, 2)
}

func TestTheCountdownPausesForASilentDiskAndEndsWithItsReturn(t *testing.T) {
	w := newParityWorld(t, 1, equal(3, 1000)...)
	w.write(100)
	w.broken[1] = dead
	w.pass(night)
	w.broken[1] = Condition{} // a new leader waits for the disk anew
	if w.pass(night); w.narrowing.Left != NarrowAfter-night {
		t.Errorf("after an election: %+v", w.narrowing)
	}
	clear(w.broken)
	if w.pass(time.Second); w.narrowing != (Narrowing{}) {
		t.Errorf("after the disk's return: %+v", w.narrowing)
	}
}

// No segment can be read at night, so none counts as exposed.
func TestASecondOutageDoesNotRestartTheCountdown(t *testing.T) {
	w := newParityWorld(t, 1, equal(4, 1000)...)
	w.write(100)
	w.broken[1] = dead
	for range NarrowAfter / night {
		w.broken[2] = dead
		w.pass(night)
		delete(w.broken, 2)
		w.pass(night)
	}
	w.wantAll(2, 1)
}

// A mount that sleeps ends its grants only when it is fenced, and that may take longer than narrowing all the data.
func TestNarrowingLastsUntilAnEmptySegmentLosesItsGrants(t *testing.T) {
	w := newParityWorld(t, 2, equal(5, 1000)...)
	w.write(100)
	empty := w.NextSegment()
	w.apply(table.CreateSegment{Slots: 16, Width: 3, Disks: []slot.DiskID{1, 2, 3, 4, 5}},
		table.GrantSlots{Segment: empty, Count: 16})
	w.broken[1] = dead
	w.narrowing = Narrowing{Domains: 4}
	w.pass(time.Second)
	if plan := w.plan(); plan.HealBlocks > 0 || !plan.Recall[empty] || !plan.Urgent[empty] {
		t.Fatalf("want all data narrowed, and the grant still recalled: %+v", plan)
	}

	w.EndWriter(w.index, 1)
	w.pass(time.Second)
	if plan := w.plan(); plan.Unfinished > 0 || w.Segment(empty) != nil || w.narrowing != (Narrowing{}) {
		t.Errorf("after the grant's end, narrowing is %+v, and the plan %+v", w.narrowing, plan)
	}
	w.wantRedundant()
}
