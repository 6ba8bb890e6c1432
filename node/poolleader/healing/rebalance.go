package healing

import (
	"slices"

	"dfs/pool/table"
)

const (
	// strandedFraction of the usable space may be lost to uneven disks before rebalancing evens them out.
	strandedFraction = 20
	// overshootFraction of its ideal use is the most by which a move may leave a disk above that ideal use.
	overshootFraction = 10
)

// setIdealUse gives each disk its part of the stored blocks, in proportion to what it would hold in a full pool. It
// also finds out whether space is stranded.
func (p *planner) setIdealUse(stored uint64) {
	sizes, free := map[string]uint64{}, map[string]uint64{} // by domain
	for _, d := range p.list {
		if d.stays() {
			sizes[d.domainName] += d.Size
			free[d.domainName] += d.Size - min(d.Size, uint64(d.used))
		}
	}
	usable, mostPerDomain := p.Fill(sizes)
	usableNow, _ := p.Fill(free)
	p.stranded = p.table.LiveBlocks+p.table.DroppedBlocks+usableNow < usable-usable/strandedFraction
	var storedWhenFull uint64
	for _, size := range sizes {
		storedWhenFull += min(size, mostPerDomain)
	}
	for _, d := range p.list {
		if d.stays() && usable > 0 && d.Size > 0 {
			// A very large domain has one shard of everything, which its disks divide.
			whenFull := float64(d.Size) * min(1, float64(mostPerDomain)/float64(sizes[d.domainName]))
			d.ideal = int64(float64(stored) * whenFull / float64(storedWhenFull))
		}
	}
}

// rebalance moves copies to the filling disks, which are new or have returned. If there are none, it evens out all
// disks, but only if that gains space. A slow disk receives nothing until it has recovered.
func (p *planner) rebalance(settled []layout) {
	evenOutAll := p.stranded && !slices.ContainsFunc(p.list, (*disk).isFilling)
	for _, d := range p.list {
		receives := d.isFilling() || evenOutAll
		if !receives || !d.takesCopies() || d.Slow {
			continue
		}
		p.fill(d, settled)
		noMoveIsLeft := d.pulls == 0 && p.Unfinished == 0 && p.maySearch()
		if d.isFilling() && noMoveIsLeft {
			p.setState(d, table.DiskActive)
		}
	}
}

func (d *disk) isFilling() bool { return d.Working && !d.Slow && d.State == table.DiskFilling }

// fill starts moves to a disk until it has its ideal use. It clears the layouts that it takes, so that a plan moves
// only one copy of each.
func (p *planner) fill(to *disk, settled []layout) {
	for i, l := range settled {
		p.searches++
		if to.excess() >= 0 || !p.maySearch() {
			return
		}
		if to.saturated() {
			p.RebalanceBlocks += uint64(-to.excess()) // for later plans
			return
		}
		if l.Segment == nil {
			continue
		}
		moved := p.relievedBy(l, to)
		from := p.diskOf(moved)
		if !evensOut(from, to, int64(l.shardBlocks())) || !to.accepts(l.Segment, moved.Shard, l.diskBlocks()) {
			continue
		}
		p.addCopy(l, moved.Shard, to)
		from.used -= int64(l.shardBlocks())
		p.RebalanceBlocks += dataBlocks(l.Segment)
		p.Unfinished++
		settled[i] = layout{}
	}
}

// evensOut reports whether a move of so many blocks is worth making. Each such move lowers the sum of the squared
// excesses, so rebalancing ends.
func evensOut(from, to *disk, blocks int64) bool {
	narrowsGap := blocks > 0 && blocks < from.excess()-to.excess()
	overshoots := to.excess()+blocks > to.ideal/overshootFraction
	return from.excess() > 0 && narrowsGap && !overshoots
}

// relievedBy returns the copy that would be surplus after a move to the given disk: one in the same domain, or else the
// one on the disk with the most excess.
func (p *planner) relievedBy(l layout, to *disk) table.Copy {
	from := l.Copies[0]
	for _, c := range l.Copies {
		d := p.diskOf(c)
		if d.domain == to.domain {
			return c
		}
		if d.excess() > p.diskOf(from).excess() {
			from = c
		}
	}
	return from
}
