package healing

import (
	"slices"

	"dfs/internal/pool/table"
)

// heal gives a short segment one more copy, and sets room aside for the copies that it lacks after that.
func (p *planner) heal(s *table.Segment) {
	if !p.maySearch() {
		return
	}
	// A segment with grants goes on even without a source, so that its writers are recalled.
	if s.Granted == "" && !p.hasSource(s) {
		return
	}
	nodes := p.appendNodes(nil, s, p.stays)
	switch target := p.target(s, nodes); {
	case target == nil:
		p.BlockedBlocks += dataBlocks(s)
	case target.saturated(): // a later plan adds the copy
	default:
		p.addCopy(s, target)
		nodes = append(nodes, target.Node)
	}
	p.owe(s, nodes)
}

// hasSource reports whether a new copy could pull slots from somewhere.
func (p *planner) hasSource(s *table.Segment) bool {
	return slices.ContainsFunc(s.Copies, func(c table.Copy) bool { return p.disks[c.Disk].Readable })
}

// target returns the best disk for another copy, outside the given nodes, or nil.
func (p *planner) target(s *table.Segment, nodes []string) (best *disk) {
	p.searches += len(p.list)
	blocks := sealedBlocks(s)
	for _, d := range p.list {
		if !d.accepts(s, blocks) || slices.Contains(nodes, d.Node) {
			continue
		}
		if best == nil || isBetterTarget(d, best) {
			best = d
		}
	}
	return best
}

// isBetterTarget reports whether a should get a new copy rather than b. The first difference decides.
func isBetterTarget(a, b *disk) bool {
	switch {
	case a.Slow != b.Slow:
		return b.Slow
	case a.isOverfilled() != b.isOverfilled():
		// It is better to wait for a saturated disk, because rebalancing would move the same data again.
		return b.isOverfilled()
	case a.saturated() != b.saturated():
		return b.saturated()
	case a.pulling != b.pulling:
		return a.pulling < b.pulling
	default:
		return a.usedOfShare() < b.usedOfShare()
	}
}

// isOverfilled reports whether the disk exceeds its share by more than a quarter.
func (d *disk) isOverfilled() bool { return d.excess() > d.share/4 }
