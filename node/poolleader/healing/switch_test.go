package healing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	home        = "1"
	acrossBoxes = ""
)

// newOneBox has disks of the given sizes on the home node.
func newOneBox(t *testing.T, parity int, sizes ...uint64) *world {
	w := newParityWorld(t, parity)
	w.addBox(1, sizes...)
	w.switchTo(home)
	w.run()
	return w
}

func (w *world) addBox(node int, sizes ...uint64) {
	for _, size := range sizes {
		w.addDisk(node, size, table.DiskFilling)
	}
}

// switchTo does what dfs pool set --across does.
func (w *world) switchTo(node string) {
	s := w.Settings
	s.Home = node
	w.apply(table.SetSettings(s))
	if s.Parity {
		w.apply(table.SetWidening{On: true, For: s})
		w.narrowToListedDomains()
	}
}

func (w *world) switchFits(node string) bool {
	trial := *w
	trial.Table = *w.Clone()
	trial.switchTo(node)
	return Shortfall(&trial.Table, w.conditions(), nil) == 0
}

func (w *world) wantSwitched() {
	w.t.Helper()
	if plan := w.run(); w.Switching || plan.Unfinished > 0 {
		w.t.Fatalf("with the settings %+v, work is left: %+v", w.Settings, plan)
	}
	w.wantRedundant()
}

// fill writes up to so many slots, in segments that the disks' margins can hold.
func (w *world) fill(slots int) {
	const segmentSlots = 48
	w.marginFraction = 32
	for ; slots > 0 && w.write(segmentSlots) == 0; slots -= segmentSlots {
	}
}

func TestOneBoxUsesItsUnequalDisks(t *testing.T) {
	w := newOneBox(t, 1, 4000, 4000, 8000, 8000)
	w.write(1 << 20)
	w.wantRedundant()
	const best = 16000 // all disks but the largest
	if slots := w.LiveBlocks / slot.PieceBlocks; slots < best*9/10 {
		t.Errorf("the pool holds %d slots of %d", slots, best)
	}
}

func TestAnotherBoxGetsNothingBeforeTheSwitch(t *testing.T) {
	w := newOneBox(t, 1, equal(3, 1000)...)
	w.write(900)
	w.addBox(2, 4000)
	w.run()
	w.broken[1] = dead
	if plan := w.run(); w.pulled > 0 || plan.AwaitDiskBlocks != w.LiveBlocks {
		t.Fatalf("%d blocks were pulled: %+v", w.pulled, plan)
	}
	w.addBox(1, 1000)
	if w.wantAll(2, 1); w.DiskBlocks[4] > 0 {
		t.Error("the second box has data")
	}
}

func TestASwitchIsAConversionThatCopiesNothingInVain(t *testing.T) {
	for _, c := range []struct{ disks, boxes, width, shardsPulled int }{
		{disks: 4, boxes: 2, width: 1, shardsPulled: 2},
		{disks: 4, boxes: 3, width: 2, shardsPulled: 3},
		{disks: 3, boxes: 3, width: 2, shardsPulled: 2},
		{disks: 2, boxes: 2, width: 1, shardsPulled: 1},
		{disks: 2, boxes: 3, width: 2, shardsPulled: 3},
	} {
		w := newOneBox(t, 1, equal(c.disks, 2000)...)
		w.write(900)
		for box := 2; box <= c.boxes; box++ {
			w.addDisk(box, 4000, table.DiskActive)
		}
		w.switchTo(acrossBoxes)
		if plan := w.plan(); plan.ConvertBlocks != w.LiveBlocks {
			t.Errorf("%+v: the first plan is %+v", c, plan)
		}
		for round := 0; w.Switching; round++ {
			plan := w.plan()
			if plan.HealBlocks+plan.BlockedBlocks+plan.NoRoomBlocks > 0 || round > 1000 {
				t.Fatalf("%+v: plan %d is %+v", c, round, plan)
			}
			w.carryOut(plan)
		}
		w.wantAll(c.width, 1)
		if want := w.LiveBlocks / uint64(c.width) * uint64(c.shardsPulled); w.pulled != want {
			t.Errorf("%+v: %d blocks were pulled, want %d", c, w.pulled, want)
		}
	}
}

func TestRoomForASwitchIsKeptFromNewData(t *testing.T) {
	for _, disks := range []int{2, 4} { // one keeps its layout, and the other does not
		w := newOneBox(t, 1, equal(disks, 1<<16)...)
		w.write(30000)
		id := w.addDisk(2, 1<<16, table.DiskFilling)
		w.switchTo(acrossBoxes)
		plan := w.plan()
		w.apply(plan.Changes...)
		if taken, owed := w.DiskBlocks[id], plan.Owed[id]; owed == 0 || taken+owed < w.LiveBlocks {
			t.Errorf("from %d disks, %d blocks are taken and %d owed, of %d", disks, taken, owed, w.LiveBlocks)
		}
	}
}

func TestAFullBoxGrowsToTwo(t *testing.T) {
	w := newOneBox(t, 1, equal(4, 2000)...)
	w.fill(1 << 20)
	w.addBox(2, 4000)
	if w.switchFits(acrossBoxes) {
		t.Error("the data is said to fit into a small box")
	}
	w.addBox(2, 4000)
	if !w.switchFits(acrossBoxes) {
		t.Error("the data is said not to fit")
	}
	w.switchTo(acrossBoxes)
	w.wantAll(1, 1)
}

func TestASwitchWaitsForAMissingBoxButStillHeals(t *testing.T) {
	w := newOneBox(t, 1, equal(4, 1000)...)
	w.write(900)
	w.addBox(2, 4000)
	w.switchTo(acrossBoxes)
	w.broken[5] = dead
	if plan := w.run(); w.pulled > 0 || plan.PausedBlocks != w.LiveBlocks {
		t.Fatalf("%d blocks were pulled: %+v", w.pulled, plan)
	}
	w.broken[1] = dead
	w.addBox(1, 1000)
	if plan := w.run(); plan.HealBlocks > 0 || w.pulled > w.LiveBlocks/3 {
		t.Fatalf("%d blocks were pulled: %+v", w.pulled, plan)
	}
	delete(w.broken, 5)
	w.wantAll(1, 1)
}

func TestTheSurvivorOfTwoBoxesBecomesTheHome(t *testing.T) {
	w := newParityWorld(t, 1, 4000)
	w.addBox(2, equal(4, 1000)...)
	w.fill(2400) // too much for two copies in one box
	w.broken[1] = dead
	if !w.switchFits("2") {
		t.Error("the data is said not to fit")
	}
	w.switchTo("2")
	w.wantSwitched()
}

// The seeds 468 and 516 need the free space that a rehearsal leaves out.
func TestAnAcceptedSwitchFinishes(t *testing.T) {
	accepted, refused := 0, 0
	for seed := uint64(468); seed <= 516; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 4))
			sizes := func(disks int) (all []uint64) {
				for range disks {
					all = append(all, 800+random.Uint64N(2400))
				}
				return all
			}
			w := newOneBox(t, 1, sizes(2+random.IntN(4))...)
			for box := range 1 + random.IntN(3) {
				w.addBox(2+box, sizes(1+random.IntN(2))...)
			}
			for _, node := range []string{acrossBoxes, home} {
				w.fill(200 + random.IntN(4000))
				if !w.switchFits(node) {
					refused++
					return
				}
				accepted++
				w.switchTo(node)
				w.wantSwitched()
			}
		})
	}
	if accepted < 20 || refused < 10 {
		t.Errorf("%d switches were accepted, and %d refused", accepted, refused)
	}
}

// The world checks after every plan that no segment survives fewer dead disks than before.
func TestNoStepFromOneBoxToThreeAndBackExposesData(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 5))
			spare := 1 + random.IntN(2)
			w := newOneBox(t, spare, equal(spare+1+random.IntN(4), 4000)...)
			w.random = random
			w.apply(table.SetSettings{Copies: 1 + spare, Parity: random.IntN(4) > 0, Home: home})
			w.write(300)
			for box := range spare {
				w.addBox(2+box, equal(1+random.IntN(2), 4000)...)
			}
			steps := []func(){
				func() { w.switchTo(acrossBoxes) },
				func() { w.addBox(4, equal(3, 4000)...) },
				func() { w.switchTo(home) },
				func() { w.switchTo("4") },
				func() { w.switchTo(acrossBoxes) },
			}
			for _, step := range steps[:1+random.IntN(len(steps))] {
				step()
				w.workUnderFaults()
				if random.IntN(2) == 0 { // otherwise the next step interrupts this one
					w.wantSwitched()
				}
			}
			w.wantSwitched()
		})
	}
}

// workUnderFaults carries out a few plans beside a writer. It replaces a disk that dies meanwhile.
func (w *world) workUnderFaults() {
	work := func() {
		for range w.random.IntN(5) {
			if scheme, _ := w.writable(); scheme.Spare == w.Spare() {
				w.write(20)
			}
			w.carryOut(w.plan())
		}
	}
	work()
	if w.random.IntN(2) == 0 {
		w.cutPower()
	}
	victim := w.Disks[w.random.IntN(len(w.Disks))]
	isExposed := func(s *table.Segment) bool { return w.AcrossDisks().SpareShards(s, w.isGood) < 1 }
	if _, isDead := w.broken[victim.ID]; isDead || slices.ContainsFunc(w.Segments, isExposed) {
		return
	}
	w.broken[victim.ID] = dead
	work()
	w.apply(table.SetDisk{ID: slot.DiskID(len(w.Disks) + 1), Node: victim.Node, Blocks: victim.Blocks},
		table.SetDiskState{Disk: victim.ID, To: table.DiskDraining})
}

// cutPower loads the table as a restarted node would. The disks then return one by one, at first unchecked.
func (w *world) cutPower() {
	w.Table = *table.Read(&fields.Reader{Rest: w.AppendTo(nil)})
	var returning []slot.DiskID
	for _, i := range w.random.Perm(len(w.Disks)) {
		if id := w.Disks[i].ID; w.broken[id] != dead {
			w.broken[id] = Condition{}
			returning = append(returning, id)
		}
	}
	for _, id := range returning {
		w.broken[id] = Condition{Working: true, Readable: true}
		w.carryOut(w.plan())
		delete(w.broken, id)
	}
}

// addNewLayout applies plans until the first segment has a second layout. No pull finishes meanwhile.
func (w *world) addNewLayout() {
	for old := len(w.Segments[0].Copies); len(w.Segments[0].Copies) == old; {
		w.apply(w.plan().Changes...)
	}
}

// The new layout has lost a disk, so only the old home's shards protect against the next loss. They do so also if two
// of them each lack a different slot.
func TestASilentHomeKeepsItsLayoutUntilTheNewOneIsSafe(t *testing.T) {
	for _, damagedShards := range []int{0, 2} {
		w := newOneBox(t, 1, equal(4, 1000)...)
		w.write(10)
		w.addBox(2, equal(3, 1000)...)
		w.switchTo("2")
		w.addNewLayout()
		finishPulls(&w.Table)
		for i := range damagedShards {
			s := w.Segments[0]
			w.apply(table.SetMissing{Copy: s.NameOf(s.Copies[i]), Missing: slot.SetOf(i)})
		}
		for id := slot.DiskID(1); id <= 5; id++ {
			w.broken[id] = dead
		}
		for _, change := range w.plan().Changes {
			if _, removes := change.(table.RemoveLayout); removes {
				t.Errorf("with %d damaged shards, the plan has %#v", damagedShards, change)
			}
		}
	}
}

// A plan that removes the pending layout must not also add the shards that this layout lacks.
func TestASwitchEndsAfterItsNewLayoutLosesTwoDisks(t *testing.T) {
	w := newParityWorld(t, 1, 4000, 4000)
	w.write(10)
	w.addBox(1, equal(6, 4000)...)
	w.switchTo(home)
	w.addNewLayout()
	for _, c := range w.Segments[0].Copies {
		if hasOldCopy := c.Disk == 1; c.Pending && !hasOldCopy && len(w.broken) < 2 {
			w.broken[c.Disk] = dead
		}
	}
	w.wantSwitched()
}
