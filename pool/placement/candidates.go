package placement

import (
	"cmp"
	"slices"

	"dfs/pool/slot"
)

// bridgeEvery is the number of a lone writer's segments of which one has a bridge.
const bridgeEvery = 3

// candidate is a disk with room for the grant.
type candidate struct {
	*Disk
	loss     uint64
	cost     cost
	isBridge bool
}

// bestDisks proposes disks for a new segment: the best candidates in different domains. They may be too few.
func (c *chooser) bestDisks() (disks []slot.DiskID) {
	candidates := make([]candidate, 0, len(c.disks))
	for _, d := range c.disks {
		if d.Free >= c.slots {
			candidates = append(candidates, candidate{Disk: d, loss: c.loss(d), cost: c.cost(d.ID), isBridge: c.isBridge(d)})
		}
	}
	slices.SortFunc(candidates, candidate.compare)
	for _, d := range candidates {
		if len(disks) < c.shards && !c.hasDomain(disks, d.Domain) {
			disks = append(disks, d.ID)
		}
	}
	return disks
}

// compare puts the better candidate first: the one with the smaller loss, then the one that is not slow, the bridge,
// the cheaper and the emptier.
func (a candidate) compare(b candidate) int {
	switch {
	case a.loss != b.loss:
		return cmp.Compare(a.loss, b.loss)
	case a.Slow != b.Slow:
		return cmp.Compare(a.cost.slowDisks, b.cost.slowDisks)
	case a.isBridge && !b.isBridge:
		return -1
	case b.isBridge && !a.isBridge:
		return +1
	case a.cost != b.cost:
		return a.cost.compare(b.cost)
	default:
		return cmp.Or(cmp.Compare(b.freeFraction(), a.freeFraction()), cmp.Compare(a.ID, b.ID))
	}
}

func (d *Disk) freeFraction() float64 { return float64(d.Free) / float64(d.Size) }

// isBridge reports whether a lone writer's new segment should keep this disk of its previous one. A writer that always
// avoided its previous disks would split the domains into fixed groups, and only a failed domain's own group could supply
// its data. The previous disks take turns.
func (c *chooser) isBridge(d *Disk) bool {
	hasSpareDomains := len(c.free) > c.shards
	continuesAlone := len(c.Others) == 0 && len(c.Previous) > 0
	isDue := c.Segments%bridgeEvery == bridgeEvery-1
	if !hasSpareDomains || !continuesAlone || !isDue {
		return false
	}
	turn := c.Segments / bridgeEvery
	return d.ID == c.Previous[turn%len(c.Previous)]
}
