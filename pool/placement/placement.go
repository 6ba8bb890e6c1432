// Package placement decides which disks get a grant. Its functions are pure.
//
// Placement knows only failure domains. A domain is a node, or one disk of the home node. It is also what writers
// compete for: a node's link, or that disk.
//
// # Space comes first
//
// The copies of a slot lie in different domains. With c copies and free space f(i) in domain i, the usable space is the
// largest U with Σ min(f(i), U) ≥ c·U: no domain can take more than one copy of everything. A grant of n slots must
// lower U by exactly n, so that all of U can be written.
//
// For example, with 2 copies and domains that have 100, 50 and 50 slots free, U is 100. A grant of 10 slots in the two
// small domains would leave 100, 40 and 40, and so a U of 80. Every grant must therefore include the large domain.
//
// In general, let U' = U - n. Before the grant, Σ min(f(i), U') exceeds c·U' by some slack. The grant lowers the term
// of each of its domains by that domain's loss, which is n for a small domain and 0 for a domain with at least U free.
// A set of disks fits if the losses of its domains do not exceed the slack.
//
// That holds for slow disks too. They are avoided until their domain has at least U free, and so is needed for all of U.
//
// With parity, c is the number of shards of a layout, and the same holds for each width in turn (scheme.go).
//
// # One choice
//
//  1. The grant has the slots that were asked for, but at most an eighth of U. Beside other writers it is short.
//  2. Of the open segments that fit, the one with the lowest cost is chosen, and among equals the oldest. The cost is
//     mainly its slow disks, and then the other writers that the grant would meet in its domains; see type cost.
//  3. Unless that segment costs nothing, or OpenMax segments are open, new segments compete with it: one on the disks
//     that are best one by one, and one on the disks of each other writer. A new segment has to be cheaper to win. If
//     no open segment fits, the new ones are always tried. One with fewer slow disks may exceed OpenMax.
//  4. If nothing fits, the grant is halved, and the choice starts again at step 2.
package placement

import (
	"maps"
	"slices"

	"dfs/pool/slot"
)

const (
	// OthersMax is the number of other writers that a choice considers.
	OthersMax = 64

	grantsPerPool = 8 // one grant takes at most this fraction of the usable space

	// turnSlots bounds a grant while writers share domains unequally. They change places with each grant.
	turnSlots = 64

	segmentsPerDisk = 16 // at least, so that healing and rebalancing have small units
	segmentSlotsMin = 4
	// Segments grow with their number, so that even a little data lies on many disks, which all help to heal it.
	firstSegmentSlots = 96
	segmentGrowth     = 4 // slots for each segment in the table
)

// OpenMax bounds the segments that are opened only to spread the load.
func OpenMax(disks int) int { return min(4*disks, 8*OthersMax) }

// Usable returns U for the free space of each domain.
func Usable(free map[string]uint64, copies int) uint64 {
	if copies < 1 || len(free) < copies {
		return 0
	}
	ascending := slices.Sorted(maps.Values(free))
	var sum uint64
	for _, f := range ascending {
		sum += f
	}
	// A domain with more than an even part has one copy of everything. The smaller domains divide the other copies.
	for largest := len(ascending) - 1; ascending[largest] > sum/uint64(copies); largest-- {
		sum -= ascending[largest]
		copies--
	}
	return sum / uint64(copies)
}

// Disk is a disk that takes writes. Its sizes are in blocks.
type Disk struct {
	ID         slot.DiskID
	Domain     string // see table.Settings.DomainOf
	Size, Free uint64
	Busy, Slow bool
}

// Segment is an open segment.
type Segment struct {
	ID    slot.SegmentID
	Width int
	Disks []slot.DiskID // of a new segment: by the index of their shard
}

// Request is all that a choice depends on.
type Request struct {
	Scheme
	Slots    int
	Segments int // in the table
	Disks    []Disk
	Open     []Segment       // oldest first
	Previous []slot.DiskID   // of this writer's last grant
	Others   [][]slot.DiskID // where each other writer is writing
}

// Choice is the place of a grant. If ID is 0, a segment of SegmentSlots slots has to be created.
type Choice struct {
	Segment
	Slots, SegmentSlots int
}

// Choose places a grant of up to r.Slots slots, in the widest layout that has room. It fails only if U is 0.
func Choose(r Request) (Choice, bool) {
	r.Others = r.Others[:min(len(r.Others), OthersMax)]
	for width := r.WidthMax; width >= 1; width-- {
		if choice, found := chooseAt(r, width); found {
			return choice, true
		}
	}
	return Choice{}, false
}

func chooseAt(r Request, width int) (Choice, bool) {
	c := chooser{
		Request: r,
		width:   width,
		shards:  width + r.Spare,
		disks:   make(map[slot.DiskID]*Disk, len(r.Disks)),
		free:    map[string]uint64{},
		writers: map[string]writerSet{},
	}
	c.survey()
	slotsMax := (c.usable + grantsPerPool - 1) / grantsPerPool
	if len(r.Others) > 0 && len(c.free) > c.shards {
		slotsMax = min(slotsMax, turnSlots)
	}
	for slots := min(uint64(r.Slots), slotsMax); slots > 0; slots /= 2 {
		c.setSlots(slots)
		if s, found := c.cheapestSegment(); found {
			return Choice{Segment: c.arrange(s), Slots: int(slots), SegmentSlots: c.segmentSlots(s.Disks)}, true
		}
	}
	return Choice{}, false
}

// chooser is the state of one call of Choose.
type chooser struct {
	Request
	width, shards int
	disks         map[slot.DiskID]*Disk // with their sizes in slots of this width
	free          map[string]uint64     // by domain
	writers       map[string]writerSet  // by domain
	usable        uint64                // U

	slots uint64 // of the grant that is being tried
	slack uint64 // the greatest loss that its domains may have together
}

// survey fills in the maps and U.
func (c *chooser) survey() {
	blocks := uint64(slot.SlotBlocks(c.width))
	for _, d := range c.Disks {
		d.Size, d.Free = d.Size/blocks, d.Free/blocks
		c.disks[d.ID] = &d
		c.free[d.Domain] += d.Free
	}
	for writer, disks := range c.Others {
		for _, id := range disks {
			if d := c.disks[id]; d != nil {
				c.writers[d.Domain] |= 1 << writer
			}
		}
	}
	c.usable = Usable(c.free, c.shards)
}

// cheapestSegment does steps 2 and 3 of a choice.
func (c *chooser) cheapestSegment() (best Segment, found bool) {
	var lowest cost
	consider := func(s Segment) {
		if !c.fits(s.Disks) {
			return
		}
		if cost := c.cost(s.Disks...); !found || cost.compare(lowest) < 0 {
			best, lowest = s, cost
			found = true
		}
	}
	for _, s := range c.Open {
		if s.Width == c.width {
			consider(s)
		}
	}
	avoidsSlowDisk := lowest.slowDisks > 0 && c.cost(c.bestDisks()...).slowDisks < lowest.slowDisks
	newOneMayHelp := avoidsSlowDisk || lowest != cost{} && len(c.Open) < OpenMax(len(c.Disks))
	if found && !newOneMayHelp {
		return best, true
	}
	consider(Segment{Disks: c.bestDisks()})
	for _, disks := range c.Others { // sharing all domains with one writer leaves the other writers theirs alone
		consider(Segment{Disks: disks})
	}
	return best, found
}

// arrange gives a new segment its width. Readers use only the data shards, so the indexes rotate between segments.
func (c *chooser) arrange(s Segment) Segment {
	s.Width = c.width
	if s.ID != 0 || s.Width == 1 {
		return s
	}
	sorted, first := slices.Sorted(slices.Values(s.Disks)), c.Segments%len(s.Disks)
	s.Disks = slices.Concat(sorted[first:], sorted[:first])
	return s
}

// segmentSlots returns the size of a new segment on the given disks.
func (c *chooser) segmentSlots(disks []slot.DiskID) int {
	slots := uint64(min(slot.PerSegment, firstSegmentSlots+segmentGrowth*c.Segments))
	for _, id := range disks {
		slots = min(slots, max(segmentSlotsMin, c.disks[id].Size/segmentsPerDisk))
	}
	return int(slots)
}
