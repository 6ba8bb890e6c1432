package healing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/pool/slot"
	"dfs/pool/table"
)

// fillLayouts begins conversions and finishes their pulls. It leaves both layouts, which must have the given widths.
func (w *world) fillLayouts(widths ...int) {
	w.t.Helper()
	w.apply(w.plan().Changes...)
	for _, s := range w.Segments {
		for _, c := range s.Copies {
			w.apply(table.SetMissing{Copy: s.NameOf(c)})
		}
	}
	if got := slices.Collect(w.Segments[0].Widths()); !slices.Equal(got, widths) {
		w.t.Fatalf("the segment has the widths %v", got)
	}
}

// Only the old layout has a node left for another shard.
func TestMoreParityAtTheEndOfAWidening(t *testing.T) {
	w := newParityWorld(t, 1, equal(4, 1000)...)
	w.write(100)
	w.addDisk(5, 1000, table.DiskActive)
	w.setParity(1)
	w.fillLayouts(3, 4)
	w.setParity(2)
	w.wantAll(3, 2)
}

// Neither layout has a node left for another shard.
func TestMoreParityAtTheEndOfADrain(t *testing.T) {
	w := newParityWorld(t, 1, equal(4, 1000)...)
	w.write(100)
	w.apply(table.SetDiskState{Disk: 1, To: table.DiskDraining})
	w.fillLayouts(2, 3)
	w.setParity(2)
	w.wantAll(1, 2)
}

// fillUp leaves no free space on the given disks.
func (w *world) fillUp(ids ...slot.DiskID) {
	for _, id := range ids {
		d, _ := w.Disk(id)
		d.Blocks = w.DiskBlocks[id]
		w.apply(table.SetDisk(d))
	}
}

// withUnlistedCopy has one segment of 3+1 on four full nodes. A whole copy of it is pending on disk 2.
func withUnlistedCopy(t *testing.T) *world {
	w := newParityWorld(t, 1, equal(4, 1000)...)
	w.write(12)
	id := w.Segments[0].ID
	w.apply(table.CloseSegment(id), table.AddCopy{Segment: id, Disk: 2})
	w.fillUp(1, 2, 3, 4)
	return w
}

func TestAWideLayoutHealsWhileTheNarrowOneHasNoRoom(t *testing.T) {
	w := withUnlistedCopy(t)
	w.setParity(2)
	w.apply(table.Forget{Disks: []slot.DiskID{1}})
	w.apply(table.SetNode{ID: "1"}, table.SetDisk{ID: 9, Node: "1", Blocks: 6 * slot.Blocks, State: table.DiskFilling})
	if w.run(); w.SpareShards(w.Segments[0], w.isGood) != 1 {
		t.Errorf("the segment has %+v", w.Segments[0].Copies)
	}
}

func TestAnUnlistedCopyMakesNoRoomForADrain(t *testing.T) {
	w := withUnlistedCopy(t)
	if short := Shortfall(&w.Table, w.conditions(), []slot.DiskID{1}); short != w.LiveBlocks {
		t.Errorf("%d blocks of %d are said not to fit", short, w.LiveBlocks)
	}
}

func TestNoSegmentKeepsSeveralLayouts(t *testing.T) {
	for seed := range uint64(1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 3))
			w := newParityWorld(t, 1, equal(3+random.IntN(4), 2000)...)
			w.random = random
			w.write(200)
			for range 1 + random.IntN(12) {
				w.disturb()
				switch d := w.Disks[random.IntN(len(w.Disks))]; random.IntN(8) {
				case 0:
					w.drainIfSpare(d)
				case 1:
					w.replaceIfSpare(d)
				}
				for range random.IntN(4) {
					w.carryOut(w.plan())
				}
			}
			clear(w.broken)
			w.narrowToListedDomains()
			if plan := w.run(); plan.Unfinished > 0 || plan.ConvertBlocks > 0 {
				t.Errorf("with the settings %+v, work is left: %+v", w.Settings, plan)
			}
			w.wantRedundant()
			for _, s := range w.Segments {
				if widths := slices.Collect(s.Widths()); len(widths) > 1 {
					t.Errorf("a segment keeps the widths %v", widths)
				}
			}
		})
	}
}

// drainIfSpare leaves nodes for three copies.
func (w *world) drainIfSpare(d table.Disk) {
	isDraining := func(d table.Disk) bool { return d.State == table.DiskDraining }
	if len(w.Nodes) > 3 && !slices.ContainsFunc(w.Disks, isDraining) {
		w.apply(table.SetDiskState{Disk: d.ID, From: d.State, To: table.DiskDraining})
	}
}

// replaceIfSpare forgets a disk and gives its node an empty one, unless data would be lost.
func (w *world) replaceIfSpare(d table.Disk) {
	remains := func(c table.Copy) bool { return c.Disk != d.ID && c.Complete() }
	if slices.ContainsFunc(w.Segments, func(s *table.Segment) bool { return !s.Decodes(remains) }) {
		return
	}
	w.apply(table.Forget{Disks: []slot.DiskID{d.ID}})
	unusedID := slot.DiskID(1000 + w.index)
	w.apply(table.SetNode{ID: d.Node}, table.SetDisk{ID: unusedID, Node: d.Node, Blocks: d.Blocks, State: table.DiskFilling})
}
