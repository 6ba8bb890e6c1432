package healing

import (
	"slices"

	"dfs/internal/pool/placement"
	"dfs/internal/pool/table"
)

const (
	// strandedFraction of the usable space may be lost to uneven disks before rebalancing evens them out.
	strandedFraction = 20
	// overshootFraction of its share is the most by which a move may leave a disk above that share.
	overshootFraction = 10
)

// setShares gives each disk its part of the data, in proportion to what it would hold in a full pool. It also finds out
// whether space is stranded.
func (p *planner) setShares(data uint64) {
	sizes, free := map[string]uint64{}, map[string]uint64{} // by node
	for _, d := range p.list {
		if d.stays() {
			sizes[d.Node] += d.Size
			free[d.Node] += d.Size - min(d.Size, uint64(d.used))
		}
	}
	usable := placement.Usable(sizes, p.table.Copies)
	usableWithoutMoves := data + placement.Usable(free, p.table.Copies)
	p.stranded = usableWithoutMoves < usable-usable/strandedFraction
	for _, d := range p.list {
		d.share = 0
		if d.stays() && usable > 0 && d.Size > 0 {
			// A node that is larger than the usable space has one copy of everything, which its disks divide.
			d.share = int64(float64(data) * float64(d.Size) / float64(max(usable, sizes[d.Node])))
		}
	}
}

// rebalance moves copies to the filling disks, which are new or have returned. If there are none, it evens out all
// disks, but only if that gains space. A slow disk receives nothing until it has recovered.
func (p *planner) rebalance(settled []*table.Segment) {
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

// fill starts moves to a disk until it has its share. It replaces the segments that it takes with nil, so that a plan
// moves only one copy of each.
func (p *planner) fill(to *disk, settled []*table.Segment) {
	for i, s := range settled {
		p.searches++
		if to.excess() >= 0 || !p.maySearch() {
			return
		}
		if to.saturated() {
			p.RebalanceBlocks += uint64(-to.excess()) // for later plans
			return
		}
		if s == nil {
			continue
		}
		from := p.relievedBy(s, to)
		if !evensOut(from, to, int64(dataBlocks(s))) || !to.accepts(s, sealedBlocks(s)) {
			continue
		}
		p.addCopy(s, to)
		from.used -= int64(dataBlocks(s))
		p.RebalanceBlocks += dataBlocks(s)
		p.Unfinished++
		settled[i] = nil
	}
}

// evensOut reports whether a move of so many blocks is worth making. Each such move lowers the sum of the squared
// excesses, so rebalancing ends.
func evensOut(from, to *disk, blocks int64) bool {
	narrowsGap := blocks > 0 && blocks < from.excess()-to.excess()
	overshoots := to.excess()+blocks > to.share/overshootFraction
	return from.excess() > 0 && narrowsGap && !overshoots
}

// relievedBy returns the disk whose copy would be surplus after a move to the given disk: one on the same node, or else
// the one with the most excess.
func (p *planner) relievedBy(s *table.Segment, to *disk) (from *disk) {
	for _, c := range s.Copies {
		d := p.disks[c.Disk]
		if d.Node == to.Node {
			return d
		}
		if from == nil || d.excess() > from.excess() {
			from = d
		}
	}
	return from
}
