// Package placement decides which disks get a grant. Its functions are pure.
//
// With c copies and free space f(i) on node i, the usable space is the largest U with Σ min(f(i), U) ≥ c·U. A grant of
// n slots lowers U by exactly n, so all of U can be written. Among such choices, a grant meets the fewest other
// writers.
package placement

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"dfs/internal/pool/slot"
)

const (
	// OthersMax is the number of other writers that a choice considers.
	OthersMax = 64

	segmentsPerDisk = 16 // at least, so that healing and rebalancing have small units
	segmentSlotsMin = 4
	grantsPerPool   = 8 // one grant takes at most this fraction of the usable space

	// Segments grow with their number, so that even a little data lies on many disks, which all help to heal it.
	firstSegmentSlots, segmentGrowth = 96, 4
)

// OpenMax bounds the segments that are opened only to spread the load.
func OpenMax(disks int) int { return min(4*disks, 8*OthersMax) }

// Usable returns U for the free space of each node.
func Usable(free map[string]uint64, copies int) uint64 {
	if copies < 1 || len(free) < copies {
		return 0
	}
	sorted := slices.Sorted(maps.Values(free))
	var sum uint64
	for _, f := range sorted {
		sum += f
	}
	for last := len(sorted) - 1; sorted[last] > sum/uint64(copies); last-- { // that node has a copy of everything
		sum -= sorted[last]
		copies--
	}
	return sum / uint64(copies)
}

// Disk is a disk that takes writes. Its sizes are in slots.
type Disk struct {
	ID         slot.DiskID
	Node       string
	Size, Free uint64
	Busy       bool
}

// Segment is an open segment.
type Segment struct {
	ID    slot.SegmentID
	Disks []slot.DiskID
}

// Request is all that a choice depends on.
type Request struct {
	Copies, Slots int
	Segments      int // in the table
	Disks         []Disk
	Open          []Segment
	Previous      []slot.DiskID   // of this writer's last grant
	Others        [][]slot.DiskID // where each other writer is writing
}

// Choice is the place of a grant. If ID is 0, a segment of SegmentSlots slots has to be created.
type Choice struct {
	Segment
	Slots, SegmentSlots int
}

type chooser struct {
	Request
	disks   map[slot.DiskID]*Disk
	free    map[string]uint64
	writers map[string]uint64 // for each node, one bit for each of Others
	usable  uint64
	slots   uint64 // of the grant that is being tried
	slack   uint64 // the greatest loss that the chosen nodes may have together
}

// Choose places a grant of up to r.Slots slots. It fails only if U is 0.
func Choose(r Request) (Choice, bool) {
	c := chooser{Request: r, disks: make(map[slot.DiskID]*Disk, len(r.Disks)),
		free: map[string]uint64{}, writers: map[string]uint64{}}
	for i, d := range r.Disks {
		c.disks[d.ID] = &r.Disks[i]
		c.free[d.Node] += d.Free
	}
	c.Others = r.Others[:min(len(r.Others), OthersMax)]
	for i, disks := range c.Others {
		for _, id := range disks {
			if d := c.disks[id]; d != nil {
				c.writers[d.Node] |= 1 << i
			}
		}
	}
	c.usable = Usable(c.free, r.Copies)
	for c.slots = min(uint64(r.Slots), (c.usable+grantsPerPool-1)/grantsPerPool); c.slots > 0; c.slots /= 2 {
		if s, ok := c.choose(); ok {
			size := uint64(min(slot.PerSegment, firstSegmentSlots+segmentGrowth*r.Segments))
			for _, id := range s.Disks {
				size = min(size, max(segmentSlotsMin, c.disks[id].Size/segmentsPerDisk))
			}
			return Choice{s, int(c.slots), int(size)}, true
		}
	}
	return Choice{}, false
}

// choose returns the cheapest place for c.slots slots. Among equals it prefers the oldest open segment.
func (c *chooser) choose() (best Segment, found bool) {
	var sum uint64
	for _, f := range c.free {
		sum += min(f, c.usable-c.slots)
	}
	c.slack = sum - uint64(c.Copies)*(c.usable-c.slots)
	var lowest uint64
	consider := func(s Segment) {
		if !c.fits(s.Disks) {
			return
		}
		if cost := c.cost(s.Disks...); !found || cost < lowest {
			best, lowest, found = s, cost, true
		}
	}
	for _, s := range c.Open {
		consider(s)
	}
	if found && (lowest == 0 || len(c.Open) >= OpenMax(len(c.Disks))) {
		return best, true
	}
	consider(Segment{Disks: c.cheapestDisks()})
	for _, disks := range c.Others { // sharing all nodes with one writer leaves the other writers their whole links
		consider(Segment{Disks: disks})
	}
	return best, found
}

// loss returns how much the grant would lower a node's term in the sum that defines the next U.
func (c *chooser) loss(d *Disk) uint64 {
	free, next := c.free[d.Node], c.usable-c.slots
	return min(free, next) - min(free-c.slots, next)
}

func (c *chooser) fits(disks []slot.DiskID) bool {
	var loss uint64
	for i, id := range disks {
		d := c.disks[id]
		if d == nil || d.Free < c.slots || c.hasNode(disks[:i], d.Node) {
			return false
		}
		loss += c.loss(d)
	}
	return len(disks) == c.Copies && loss <= c.slack
}

func (c *chooser) hasNode(disks []slot.DiskID, node string) bool {
	return slices.ContainsFunc(disks, func(id slot.DiskID) bool { return c.disks[id].Node == node })
}

// cost orders places by the writers on the busiest node, then by all writers met, the repeated disks and the busy
// disks.
func (c *chooser) cost(disks ...slot.DiskID) uint64 {
	var met, repeated, busy uint64
	busiest := 0
	for _, id := range disks {
		d := c.disks[id]
		met |= c.writers[d.Node]
		busiest = max(busiest, bits.OnesCount64(c.writers[d.Node]))
		if slices.Contains(c.Previous, id) {
			repeated++
		}
		if d.Busy {
			busy++
		}
	}
	return uint64(busiest)<<24 | uint64(bits.OnesCount64(met))<<16 | repeated<<8 | busy
}

// bridges reports whether a lone writer's next segment keeps this disk of its previous one. Every third segment keeps
// one. Otherwise the nodes would form fixed groups, and only a failed node's own group could supply its data.
func (c *chooser) bridges(id slot.DiskID) bool {
	return len(c.free) > c.Copies && len(c.Others) == 0 && len(c.Previous) > 0 && c.Segments%3 == 2 &&
		id == c.Previous[c.Segments/3%len(c.Previous)]
}

// cheapestDisks proposes disks for a new segment: those of the nodes that bound U, then the cheapest, then the
// emptiest.
func (c *chooser) cheapestDisks() (disks []slot.DiskID) {
	type candidate struct {
		*Disk
		loss, cost uint64
	}
	list := make([]candidate, 0, len(c.disks))
	for _, d := range c.disks {
		if d.Free >= c.slots {
			list = append(list, candidate{d, c.loss(d), 1 + c.cost(d.ID)})
			if c.bridges(d.ID) {
				list[len(list)-1].cost = 0
			}
		}
	}
	slices.SortFunc(list, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.loss, b.loss), cmp.Compare(a.cost, b.cost),
			cmp.Compare(float64(b.Free)/float64(b.Size), float64(a.Free)/float64(a.Size)), cmp.Compare(a.ID, b.ID))
	})
	for _, d := range list {
		if len(disks) < c.Copies && !c.hasNode(disks, d.Node) {
			disks = append(disks, d.ID)
		}
	}
	return disks
}
