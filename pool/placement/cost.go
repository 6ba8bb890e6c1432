package placement

import (
	"cmp"
	"math/bits"
	"slices"

	"dfs/pool/slot"
)

// writerSet has bit i set for the writer Request.Others[i].
type writerSet uint64

func (w writerSet) count() uint8 { return uint8(bits.OnesCount64(uint64(w))) }

// cost is what slows a grant down on a set of disks. An earlier field outweighs all later ones.
type cost struct {
	slowDisks              uint8
	writersInBusiestDomain uint8 // a writer gets its part of that domain's bandwidth
	writersMet             uint8 // in any of the domains
	repeatedDisks          uint8 // which this writer's previous grant is on too
	busyDisks              uint8
}

func (a cost) compare(b cost) int {
	switch {
	case a.slowDisks != b.slowDisks:
		return cmp.Compare(a.slowDisks, b.slowDisks)
	case a.writersInBusiestDomain != b.writersInBusiestDomain:
		return cmp.Compare(a.writersInBusiestDomain, b.writersInBusiestDomain)
	case a.writersMet != b.writersMet:
		return cmp.Compare(a.writersMet, b.writersMet)
	case a.repeatedDisks != b.repeatedDisks:
		return cmp.Compare(a.repeatedDisks, b.repeatedDisks)
	default:
		return cmp.Compare(a.busyDisks, b.busyDisks)
	}
}

func (c *chooser) cost(disks ...slot.DiskID) (total cost) {
	var met writerSet
	for _, id := range disks {
		d := c.disks[id]
		writers := c.writers[d.Domain]
		met |= writers
		total.writersInBusiestDomain = max(total.writersInBusiestDomain, writers.count())
		if slices.Contains(c.Previous, id) {
			total.repeatedDisks++
		}
		if d.Slow {
			total.slowDisks++
		}
		if d.Busy {
			total.busyDisks++
		}
	}
	total.writersMet = met.count()
	return total
}
