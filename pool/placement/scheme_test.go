package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/pool/slot"
)

func domainsOf(sizes ...uint64) map[string]uint64 {
	free := map[string]uint64{}
	for i, size := range sizes {
		free[fmt.Sprint(i)] = size
	}
	return free
}

// byFormula is the closed form in the comment of Scheme.
func byFormula(s Scheme, sizes []uint64) uint64 {
	ascending, usable := slices.Sorted(slices.Values(sizes)), uint64(math.MaxUint64)
	for j := range s.Spare + 1 {
		var sum uint64
		for _, size := range ascending[:len(sizes)-j] {
			sum += size
		}
		usable = min(usable, uint64(s.WidthMax)*sum/uint64(s.WidthMax+s.Spare-j))
	}
	return usable
}

func TestTheSizesInTheManual(t *testing.T) {
	schemes := []Scheme{{Spare: 1, WidthMax: 1}, {Spare: 1, WidthMax: 4}, {Spare: 2, WidthMax: 1}, {Spare: 2, WidthMax: 4}}
	for _, c := range []struct{ sizes, want []uint64 }{
		{[]uint64{40, 40, 40}, []uint64{60, 80, 40, 40}},
		{[]uint64{80, 40, 20}, []uint64{60, 60, 20, 20}},
		{[]uint64{80, 40, 40, 20}, []uint64{90, 100, 50, 60}},
		{[]uint64{40, 40, 40, 40, 40}, []uint64{100, 160, 66, 120}},
		{[]uint64{40, 40, 40, 40, 40, 40}, []uint64{120, 192, 80, 160}},
	} {
		for i, s := range schemes {
			if got, _ := s.Fill(domainsOf(c.sizes...)); got != c.want[i] {
				t.Errorf("%+v on %v holds %d, want %d", s, c.sizes, got, c.want[i])
			}
		}
	}
}

func TestFillReachesTheFormula(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 800 {
		s := Scheme{Spare: 1 + random.IntN(2), WidthMax: slot.WidthMax}
		sizes := make([]uint64, 3+random.IntN(6))
		for i := range sizes {
			sizes[i] = 1e5 * (1 + random.Uint64N(20))
		}
		if got, _ := s.Fill(domainsOf(sizes...)); got > byFormula(s, sizes) || got+30 < byFormula(s, sizes) {
			t.Fatalf("%+v on %v holds %d, and the formula says %d", s, sizes, got, byFormula(s, sizes))
		}
	}
}

// Slots is what df shows, so the grants must add up to it.
func TestAllPromisedSlotsAreGrantedWithParity(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 1))
		domains := 3 + random.IntN(5)
		p := newPool(2+random.IntN(2), domains, domains+random.IntN(4), func() uint64 { return 120 + random.Uint64N(900) })
		p.WidthMax = slot.WidthMax
		promised, granted, width := p.Scheme.Slots(p.Disks), uint64(0), slot.WidthMax
		for c, ok := p.grant(); ok; c, ok = p.grant() {
			used := map[string]bool{}
			for _, id := range c.Disks {
				if d := p.Disks[id]; d.Free < d.Size {
					used[d.Domain] = true
				}
			}
			if len(used) != c.Width+p.Spare || c.Width > width {
				t.Fatalf("seed %d: %v repeats a domain, overfills a disk, or follows the narrower width %d", seed, c, width)
			}
			granted += uint64(c.Slots)
			width = c.Width
		}
		if crumbs := uint64(len(p.Disks)); granted+crumbs < promised || granted > promised+crumbs {
			t.Errorf("seed %d: granted %d slots of %d", seed, granted, promised)
		}
	}
}

func TestFewerDomainsLowerTheWidthFirst(t *testing.T) {
	for domains, want := range map[int][2]int{7: {4, 6}, 6: {4, 6}, 5: {3, 5}, 4: {2, 4}, 3: {1, 3}, 2: {1, 2}} {
		p := newPool(3, domains, domains, large)
		p.Scheme = Scheme{Spare: 2, WidthMax: slot.WidthMax}.On(domains)
		if c, _ := p.grant(); [2]int{c.Width, len(c.Disks)} != want {
			t.Errorf("on %d domains, a segment has width %d and %d shards, want %v", domains, c.Width, len(c.Disks), want)
		}
	}
}

func TestFullDisksNeverLowerTheParity(t *testing.T) {
	p := newPool(3, 4, 4, large)
	p.WidthMax = slot.WidthMax
	p.Disks[0].Free, p.Disks[1].Free = 0, 0
	if c, ok := p.grant(); ok {
		t.Errorf("two domains with room took %v", c)
	}
}

func TestParityRotatesOverTheDisks(t *testing.T) {
	p, holders := newPool(2, 3, 3, large), map[slot.DiskID]bool{}
	p.WidthMax = slot.WidthMax
	for p.Segments = range 3 {
		c, _ := Choose(p.Request)
		holders[c.Disks[2]] = true
	}
	if len(holders) != 3 {
		t.Errorf("only %v have parity", holders)
	}
}
