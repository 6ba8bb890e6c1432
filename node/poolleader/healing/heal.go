package healing

import (
	"iter"

	"dfs/pool/table"
)

// heal gives a short layout one more copy, and sets room aside for the copies that it lacks after that. A conversion
// takes its place if the segment is due for one anyway, or if no disk can take that copy.
func (p *planner) heal(l layout) {
	if !p.maySearch() {
		return
	}
	// A segment with grants goes on even without a source, so that its writers are recalled.
	if l.Granted == "" && !l.Decodes(p.isReadable) {
		return
	}
	if p.table.IsMisplaced(l.Segment) {
		p.relocate(l)
		return
	}
	if p.isDue(l) && l.isOnly() && !p.isUrgent(l) && p.convert(l) {
		return
	}
	staying, hasTarget := p.addAbsent(l)
	if !hasTarget && p.narrow(l, staying) {
		return
	}
	if !hasTarget {
		p.BlockedBlocks += dataBlocks(l.Segment)
	}
	p.owe(l, staying)
}

// isUrgent reports whether a layout should heal before it is converted.
func (p *planner) isUrgent(l layout) bool { return l.width <= p.WidthMax && p.hasLoss(l) }

// addAbsent plans a copy of a shard that the layout lacks, unless its target is busy. It returns the staying copies,
// which are valid until its next call.
func (p *planner) addAbsent(l layout) (staying []table.Copy, hasTarget bool) {
	p.staying = p.table.Domains().AppendSpread(p.staying[:0], l.Segment, l.width, p.stays)
	staying = p.staying
	target := p.target(l, staying)
	if target != nil && !target.saturated() {
		c := table.Copy{Disk: target.ID, Shard: l.absentShard(staying)}
		p.addCopy(l, c.Shard, target)
		staying = append(staying, c)
	}
	return staying, target != nil
}

// isReadable reports whether a new copy could pull slots from c.
func (p *planner) isReadable(c table.Copy) bool { return p.diskOf(c).Readable }

// target returns the best disk for the next copy beside the staying ones, or nil.
func (p *planner) target(l layout, staying []table.Copy) (best *disk) {
	if !p.mayGrow(l, staying) {
		return nil
	}
	p.searches += len(p.list)
	shard, blocks := l.absentShard(staying), l.diskBlocks()
	for d := range p.apartFrom(staying) {
		if !d.accepts(l.Segment, shard, blocks) {
			continue
		}
		if best == nil || isBetterTarget(d, best) {
			best = d
		}
	}
	return best
}

// mayGrow reports whether a layout has a shard beyond the staying ones, and whether a working domain is left for that.
func (p *planner) mayGrow(l layout, staying []table.Copy) bool {
	usedDomains := 0
	for _, c := range staying {
		if p.diskOf(c).takesCopies() {
			usedDomains++
		}
	}
	return l.canGrow(staying) && usedDomains < p.WorkingDomains
}

// apartFrom yields the disks whose domains have none of the copies.
func (p *planner) apartFrom(copies []table.Copy) iter.Seq[*disk] {
	return func(yield func(*disk) bool) {
		var taken domainSet
		for _, c := range copies {
			taken.add(p.diskOf(c).domain)
		}
		for _, d := range p.list {
			if !taken.has(d.domain) && !yield(d) {
				return
			}
		}
	}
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
		return a.usedOfIdeal() < b.usedOfIdeal()
	}
}

// isOverfilled reports whether the disk exceeds its ideal use by more than a quarter.
func (d *disk) isOverfilled() bool { return d.excess() > d.ideal/4 }
