package healing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/pool/slot"
	"dfs/pool/table"
)

var dead = Condition{Gone: true}

func newParityWorld(t *testing.T, parity int, sizes ...uint64) *world {
	w := newWorld(t, 1+parity, sizes...)
	w.marginFraction = 128
	w.apply(table.SetSettings{Copies: 1 + parity, Parity: true})
	return w
}

func equal(nodes int, slots uint64) []uint64 { return slices.Repeat([]uint64{slots}, nodes) }

// setParity does what dfs pool set --parity does.
func (w *world) setParity(parity int) {
	s := table.Settings{Copies: 1 + parity, Parity: true}
	w.apply(table.SetSettings(s), table.SetWidening{On: true, For: s})
	w.narrowToListedDomains()
}

// narrowToListedDomains does what dfs node remove and dfs pool set --parity do last.
func (w *world) narrowToListedDomains() {
	w.narrowing.Domains = newPlanner(&w.Table, w.conditions()).listedDomains
}

// percentAs returns how much of the data has only the given layout, whole and on working disks.
func (w *world) percentAs(width, spare int) int {
	var blocks uint64
	for _, s := range w.Segments {
		if len(s.Copies) == width+spare && len(w.Spread(s, width, w.isGood)) == width+spare {
			blocks += dataBlocks(s)
		}
	}
	return int(100 * blocks / w.LiveBlocks)
}

func (w *world) wantAll(width, spare int) {
	w.t.Helper()
	if plan := w.run(); w.percentAs(width, spare) != 100 || plan.Unfinished > 0 || plan.ConvertBlocks > 0 {
		w.t.Fatalf("%d%% of the data are %d+%d: %+v", w.percentAs(width, spare), width, spare, plan)
	}
}

func (w *world) percentFull() int {
	var size, used uint64
	for _, d := range w.Disks {
		if _, broken := w.broken[d.ID]; !broken {
			size += d.Blocks
			used += w.DiskBlocks[d.ID]
		}
	}
	return int(100 * used / size)
}

// fullCopies has two copies of as much as fits. The margin of the smallest disk holds two and a half segments.
func fullCopies(t *testing.T, sizes ...uint64) *world {
	w := newWorld(t, 2, sizes...)
	w.marginFraction = 32
	for w.write(int(slices.Min(sizes)/80)) == 0 {
	}
	return w
}

func TestAFullPoolOfCopiesConvertsAndReturns(t *testing.T) {
	w := fullCopies(t, equal(3, 4000)...)
	w.setParity(1)
	w.wantAll(2, 1)
	if w.Widening || w.percentFull() > 75 {
		t.Errorf("widening is %v, and the pool is %d%% full", w.Widening, w.percentFull())
	}
	w.apply(table.SetSettings{Copies: 2})
	if plan := w.run(); w.percentAs(1, 1) < 99 || plan.ConvertBlocks != plan.NoRoomBlocks {
		t.Errorf("%d%% of the data have returned to copies: %+v", w.percentAs(1, 1), plan)
	}
}

func TestUnequalNodesGainTheirSpace(t *testing.T) {
	w := fullCopies(t, 8000, 4000, 4000, 2000)
	w.setParity(1)
	w.run()
	w.write(1 << 20)
	if slots := w.LiveBlocks / slot.PieceBlocks; slots < 10000*91/100 || w.Widening {
		t.Errorf("the pool holds %d slots of 10000, and widening is %v", slots, w.Widening)
	}
}

func TestAConversionWithoutRoomIsReported(t *testing.T) {
	w := newWorld(t, 2, equal(3, 1000)...)
	w.marginFraction = 1 << 20
	w.write(1 << 20)
	w.setParity(1)
	if plan := w.run(); plan.NoRoomBlocks == 0 || plan.Converting || !w.Widening {
		t.Fatalf("the plan does not wait for room: %+v", plan)
	}
	for _, d := range w.Disks {
		d.Blocks += 100 * slot.Blocks
		w.apply(table.SetDisk(d))
	}
	w.wantAll(2, 1)
}

func TestANewNodeWidensOnlyForATwentieth(t *testing.T) {
	for slots, width := range map[int]int{200: 2, 1600: 3} {
		w := newParityWorld(t, 1, equal(3, 1000)...)
		w.write(slots)
		w.addDisk(4, 1000, table.DiskFilling)
		w.wantAll(width, 1)
		if w.DiskBlocks[4] == 0 || w.Widening {
			t.Errorf("with %d slots, the new disk has %d blocks, and widening is %v", slots, w.DiskBlocks[4], w.Widening)
		}
		w.setParity(1)
		w.wantAll(3, 1)
	}
}

func TestMoreParityAddsAShardOrNarrows(t *testing.T) {
	for nodes, width := range map[int]int{6: 4, 5: 3, 3: 1} {
		w := newParityWorld(t, 1, equal(nodes, 1000)...)
		w.write(800)
		w.setParity(2)
		w.wantAll(width, 2)
		if nodes == 6 && w.pulled != w.LiveBlocks/4 {
			t.Errorf("%d blocks were pulled for one shard of %d", w.pulled, w.LiveBlocks/4)
		}
	}
}

func TestLessParityKeepsTheDataShards(t *testing.T) {
	w := newParityWorld(t, 2, equal(6, 1000)...)
	w.write(800)
	w.setParity(1)
	w.wantAll(4, 1)
	for _, s := range w.Segments {
		if slices.ContainsFunc(s.Copies, func(c table.Copy) bool { return c.Shard.Index() == 5 }) {
			t.Fatalf("a data shard was removed: %+v", s.Copies)
		}
	}
}

func TestAReversedConversionPullsNothingMore(t *testing.T) {
	w := newWorld(t, 2, equal(3, 1000)...)
	w.write(500)
	w.setParity(1)
	w.apply(w.plan().Changes...)
	if !w.plan().Pulling {
		t.Fatal("no conversion has begun")
	}
	w.apply(table.SetSettings{Copies: 2})
	w.apply(w.plan().Changes...)
	if plan := w.plan(); plan.Pulling || w.percentAs(1, 1) != 100 {
		t.Errorf("the conversion goes on: %+v", plan)
	}
}

func TestTheOldLayoutStaysUntilEveryNewShardIsReliable(t *testing.T) {
	w := newWorld(t, 2, equal(4, 1000)...)
	w.write(10)
	w.setParity(2)
	w.apply(w.plan().Changes...)
	s := w.Segments[0]
	removes := func() bool {
		return slices.Contains(w.plan().Changes, table.Change(table.RemoveLayout{Segment: s.ID, Width: 1}))
	}
	for _, c := range s.Copies[2:] {
		if removes() {
			t.Fatalf("the copies go while shard %d is pending", c.Shard.Index())
		}
		w.apply(table.SetMissing{Copy: s.NameOf(c)})
	}
	w.broken[1] = Condition{Working: true, Readable: true}
	if removes() {
		t.Error("the copies go although a disk has not been checked")
	}
	if clear(w.broken); !removes() {
		t.Error("the copies stay")
	}
}

func TestALossWithoutASpareNode(t *testing.T) {
	w := newParityWorld(t, 1, equal(3, 1000)...)
	w.write(1100)
	w.broken[1] = dead
	if plan := w.run(); w.pulled > 0 || plan.AwaitDiskBlocks != w.LiveBlocks {
		t.Fatalf("the plan does not wait for the delay: %+v", plan)
	}
	w.pass(NarrowAfter)
	if plan := w.run(); w.percentFull() > 90 || w.percentFull() < 80 || plan.TooFullBlocks == 0 {
		t.Fatalf("narrowing has ended at %d%%: %+v", w.percentFull(), plan)
	}
	w.addDisk(1, 1000, table.DiskFilling)
	w.wantAll(2, 1)
}

func TestRedundantDataWaitsForADiskOrARemoval(t *testing.T) {
	w := newParityWorld(t, 2, equal(6, 1000)...)
	w.write(1000)
	w.broken[1] = dead
	w.apply(table.Forget{Disks: []slot.DiskID{1}})
	w.pass(2 * NarrowAfter)
	if plan := w.run(); w.pulled > 0 || plan.AwaitDiskBlocks != w.LiveBlocks {
		t.Fatalf("the plan does not wait: %+v", plan)
	}
	w.narrowToListedDomains()
	w.wantAll(3, 2)
}

func TestAReplacedDiskGetsOnlyItsShards(t *testing.T) {
	w := newParityWorld(t, 2, equal(6, 1000)...)
	w.write(1000)
	w.broken[1] = dead
	w.addDisk(1, 1000, table.DiskFilling)
	if w.wantAll(4, 2); w.pulled != w.LiveBlocks/4 {
		t.Errorf("%d blocks were pulled for a shard of %d", w.pulled, w.LiveBlocks/4)
	}
}

func TestADrainNarrowsBeyondNinetyPercent(t *testing.T) {
	w := newParityWorld(t, 1, equal(4, 1000)...)
	w.write(1850)
	if short := Shortfall(&w.Table, w.conditions(), []slot.DiskID{1}); short > 0 {
		t.Fatalf("%d blocks are said not to fit", short)
	}
	if Shortfall(&w.Table, w.conditions(), []slot.DiskID{1, 2}) == 0 {
		t.Error("two nodes are said to hold it all")
	}
	w.apply(table.SetDiskState{Disk: 1, To: table.DiskDraining})
	if w.wantAll(2, 1); w.DiskBlocks[1] > 0 {
		t.Error("the disk is not empty")
	}
}

func TestRoomForCopiesIsKeptFromNewData(t *testing.T) {
	w := newParityWorld(t, 1, equal(3, 1<<16)...)
	w.write(30000)
	w.apply(table.SetSettings{Copies: 2})
	plan := w.plan()
	w.apply(plan.Changes...)
	var promised uint64
	for _, d := range w.Disks {
		promised += w.DiskBlocks[d.ID] + plan.Owed[d.ID]
	}
	if needed := 2 * w.LiveBlocks; promised < needed {
		t.Errorf("%d blocks are taken or owed, and the copies need %d", promised, needed)
	}
}

func TestUnreadableSegmentsAreSkipped(t *testing.T) {
	w := newWorld(t, 2, equal(3, 1000)...)
	w.write(500)
	damaged := w.Segments[0]
	for _, c := range damaged.Copies {
		w.apply(table.SetMissing{Copy: damaged.NameOf(c), Missing: slot.SetOf(0)})
	}
	w.setParity(1)
	plan := w.run()
	if len(w.Segments[0].Copies) != 2 || plan.SkippedBlocks != damaged.LiveBlocks || w.percentAs(2, 1) < 80 {
		t.Errorf("%d%% are converted, and the damaged segment has %v: %+v", w.percentAs(2, 1), w.Segments[0].Copies, plan)
	}
}

// The world checks after every plan that no segment has become less safe.
func TestRandomOperatorsAndLossesEndSettled(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 2))
			w := newParityWorld(t, 1, equal(3+random.IntN(4), 2000)...)
			w.random = random
			w.write(600)
			for range 12 {
				w.disturb()
				for range random.IntN(6) {
					w.carryOut(w.plan())
				}
			}
			clear(w.broken)
			w.setParity(1)
			w.wantAll(min(slot.WidthMax, len(w.Nodes)-1), 1)
		})
	}
}

func (w *world) disturb() {
	switch disk := w.Disks[w.random.IntN(len(w.Disks))].ID; w.random.IntN(7) {
	case 0:
		w.apply(table.SetSettings{Copies: 2 + w.random.IntN(2)})
	case 1, 2:
		w.setParity(1 + w.random.IntN(2))
	case 3:
		w.addDisk(1+w.random.IntN(7), 2000, table.DiskFilling)
	case 4:
		w.broken = map[slot.DiskID]Condition{disk: dead}
	case 5:
		w.broken = map[slot.DiskID]Condition{disk: {}}
	default:
		clear(w.broken)
	}
}

func TestManyCopiesAskForNoThirdParityShard(t *testing.T) {
	w := newParityWorld(t, 2, equal(4, 1000)...)
	w.write(100)
	w.addDisk(5, 1000, table.DiskActive)
	w.apply(table.SetCluster{ID: "first"}, table.SetCluster{ID: "recovered"}, table.SetSettings{Copies: 4})
	if plan := w.plan(); len(plan.Changes) > 0 {
		t.Errorf("while no conversion may begin, the plan has %v", plan.Changes)
	}
	w.apply(table.Resume{})
	w.wantAll(1, 3)
}

func TestAnUnlistedCopyStaysWhileAShardIsSilent(t *testing.T) {
	w := newParityWorld(t, 1, equal(3, 1000)...)
	w.write(10)
	id := w.Segments[0].ID
	w.broken[1] = Condition{}
	w.apply(table.CloseSegment(id), table.AddCopy{Segment: id, Disk: 2})
	if w.run(); w.Segment(id).Find(2, slot.Whole) < 0 {
		t.Error("the whole copy was discarded")
	}
	clear(w.broken)
	w.wantAll(2, 1)
}
