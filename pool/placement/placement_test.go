package placement

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/pool/slot"
)

// pool drives Choose as the leader does.
type pool struct {
	Request
	left []int // slots, by segment
}

func newPool(copies, domains, disks int, size func() uint64) *pool {
	p := &pool{Spare: copies - 1, WidthMax: 1, Slots: 256, left: []int{0}}
	for i := range disks {
		n := size() * slot.Blocks
		p.Disks = append(p.Disks, Disk{ID: slot.DiskID(i), Domain: fmt.Sprint(i % domains), Size: n, Free: n})
	}
	return p
}

func large() uint64 { return 1 << 20 }

func (p *pool) grant() (Choice, bool) {
	c, ok := Choose(p.Request)
	if !ok {
		return c, false
	}
	if c.ID == 0 {
		c.ID = slot.SegmentID(len(p.left))
		p.left, p.Open = append(p.left, c.SegmentSlots), append(p.Open, c.Segment)
	}
	c.Slots = min(c.Slots, p.left[c.ID])
	p.left[c.ID] -= c.Slots
	p.Open = slices.DeleteFunc(p.Open, func(s Segment) bool { return p.left[s.ID] == 0 })
	for _, id := range c.Disks {
		p.Disks[id].Free -= uint64(c.Slots * slot.SlotBlocks(c.Width))
	}
	p.Previous = c.Disks
	return c, true
}

func TestAllOfTheUsableSpaceIsGranted(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		domains := 3 + random.IntN(4)
		p := newPool(2+random.IntN(2), domains, domains+random.IntN(5), func() uint64 { return 120 + random.Uint64N(1900) })
		free := map[string]uint64{}
		for _, d := range p.Disks {
			free[d.Domain] += d.Free / slot.Blocks
		}
		var granted, sum uint64
		for c, ok := p.grant(); ok; c, ok = p.grant() {
			granted += uint64(c.Slots)
			used := map[string]bool{}
			for _, id := range c.Disks {
				if d := p.Disks[id]; d.Free < d.Size {
					used[d.Domain] = true
				}
			}
			if len(used) != p.Spare+1 {
				t.Fatalf("seed %d: %v repeats a domain or overfills a disk", seed, c)
			}
		}
		for _, f := range free {
			sum += min(f, granted+1)
		}
		if want := Usable(free, p.Spare+1); granted != want || sum >= uint64(p.Spare+1)*(granted+1) {
			t.Errorf("seed %d: granted %d slots of %d on %v", seed, granted, want, free)
		}
	}
}

func TestConsecutiveGrantsUseOtherDisks(t *testing.T) {
	p := newPool(3, 3, 6, large)
	for range 100 {
		before := p.Previous
		if c, _ := p.grant(); slices.ContainsFunc(c.Disks, func(id slot.DiskID) bool { return slices.Contains(before, id) }) {
			t.Fatalf("%v follows %v", c.Disks, before)
		}
	}
}

// A writer gets its part of the bandwidth of its busiest domain.
func TestThreeWritersFillTwoLinksOfSixDomains(t *testing.T) {
	p, random := newPool(3, 6, 6, large), rand.New(rand.NewPCG(1, 0))
	writing := make([][]slot.DiskID, 3)
	for step := range 300 {
		w := step
		if step >= 3 {
			w = random.IntN(3)
		}
		p.Previous, p.Others = writing[w], slices.Delete(slices.Clone(writing), w, w+1)
		c, _ := p.grant()
		if writing[w] = c.Disks; step < 2 {
			continue
		}
		load, links := map[slot.DiskID]float64{}, 0.0
		for _, id := range slices.Concat(writing...) {
			load[id]++
		}
		for _, d := range writing {
			links += 1 / max(load[d[0]], load[d[1]], load[d[2]])
		}
		if links < 2 {
			t.Fatalf("step %d: %v fill %v links", step, writing, links)
		}
	}
}

func BenchmarkChooseAmongAThousandDisks(b *testing.B) {
	p := newPool(3, 100, 1000, large)
	for b.Loop() {
		c, _ := p.grant()
		p.Others = append(p.Others[max(0, len(p.Others)+1-OthersMax):], c.Disks)
	}
}

func TestSegmentsGrowWithThePool(t *testing.T) {
	disks := []Disk{{ID: 1, Domain: "a", Size: 1 << 24, Free: 1 << 24}, {ID: 2, Domain: "b", Size: 1 << 24, Free: 1 << 24}}
	for segments, want := range map[int]int{0: 96, 1000: slot.PerSegment, 100_000: slot.PerSegment} {
		r := Request{Spare: 1, WidthMax: 1, Slots: 16, Segments: segments, Disks: disks}
		if c, _ := Choose(r); c.SegmentSlots != want {
			t.Errorf("beside %d segments, a new one has %d slots, want %d", segments, c.SegmentSlots, want)
		}
	}
}

func TestEachDiskSharesDataWithMostOthers(t *testing.T) {
	p, partners := newPool(3, 6, 6, large), [6]uint{}
	for ; p.Segments < 24; p.Segments++ {
		c, _ := p.grant()
		for _, id := range c.Disks {
			partners[id] |= 1<<c.Disks[0] | 1<<c.Disks[1] | 1<<c.Disks[2]
		}
	}
	for id, set := range partners {
		if n := bits.OnesCount(set) - 1; n < 4 {
			t.Errorf("only %d disks could help to heal disk %d", n, id)
		}
	}
}

func TestASlowDiskIsAvoided(t *testing.T) {
	for name, p := range map[string]*pool{"six domains": newPool(3, 6, 6, large), "two disks each": newPool(3, 3, 6, large)} {
		for len(p.Open) < OpenMax(len(p.Disks)) {
			p.Open = append(p.Open, Segment{ID: slot.SegmentID(len(p.left)), Disks: []slot.DiskID{0, 1, 2}})
			p.left = append(p.left, slot.PerSegment)
		}
		p.Disks[0].Slow, p.Previous = true, []slot.DiskID{0, 1, 2}
		for p.Segments = range 30 {
			if c, ok := p.grant(); !ok || slices.Contains(c.Disks, 0) {
				t.Fatalf("%s: grant %d is %+v", name, p.Segments, c)
			}
		}
	}
}

func TestASlowDiskCostsNoSpace(t *testing.T) {
	const size = 10_000
	// unused is the number of slots after which the slow disk is needed for all of the usable space.
	for _, c := range []struct{ domains, unused int }{{3, 0}, {4, size / 3}, {6, size}} {
		p, granted := newPool(3, c.domains, c.domains, func() uint64 { return size }), 0
		p.Disks[0].Slow = true
		for choice, ok := p.grant(); ok; choice, ok = p.grant() {
			if granted += choice.Slots; granted < c.unused-p.Slots && p.Disks[0].Free < size {
				t.Fatalf("on %d domains, the slow disk is used after %d slots", c.domains, granted)
			}
		}
		if want := c.domains * size / 3; granted != want {
			t.Errorf("on %d domains, %d slots of %d were granted", c.domains, granted, want)
		}
	}
}

func TestWritersThatShareDomainsUnequallyGetShortGrants(t *testing.T) {
	for domains, want := range map[int]int{3: 256, 6: turnSlots} {
		p := newPool(3, domains, domains, large)
		p.Others = [][]slot.DiskID{{0, 1, 2}}
		if c, _ := Choose(p.Request); c.Slots != want {
			t.Errorf("on %d domains, a grant beside another writer has %d slots, want %d", domains, c.Slots, want)
		}
	}
}
