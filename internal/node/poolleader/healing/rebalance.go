package healing

import (
	"slices"

	"dfs/internal/pool/placement"
	"dfs/internal/pool/table"
)

// setShares gives each disk its part of the data, in proportion to what it would hold in a full pool.
func (p *planner) setShares(data uint64) {
	sizes, free := map[string]uint64{}, map[string]uint64{}
	for _, d := range p.list {
		if d.stays() {
			sizes[d.Node] += d.Size
			free[d.Node] += d.Size - min(d.Size, uint64(d.used))
		}
	}
	usable := placement.Usable(sizes, p.table.Copies)
	p.stranded = placement.Usable(free, p.table.Copies)+data < usable-usable/20
	for _, d := range p.list {
		if d.share = 0; d.stays() && usable > 0 && d.Size > 0 {
			d.share = int64(float64(data) * float64(d.Size) / float64(max(usable, sizes[d.Node])))
		}
	}
}

// rebalance moves copies to new disks. It evens out the other disks only if that gains space.
func (p *planner) rebalance(settled []*table.Segment) {
	if p.HealBlocks > p.BlockedBlocks {
		return
	}
	filling := func(d *disk) bool { return d.Working && d.State == table.DiskFilling }
	all := p.stranded && !slices.ContainsFunc(p.list, filling)
	for _, d := range p.list {
		if !d.Working || !d.stays() || !filling(d) && !all {
			continue
		}
		p.fill(d, settled)
		if d.State == table.DiskFilling && d.pulls == 0 && p.Unfinished == 0 && p.searches < searchesMax {
			p.setState(d, table.DiskActive)
		}
	}
}

// fill starts moves to a disk. It replaces the segments that it takes with nil.
func (p *planner) fill(d *disk, settled []*table.Segment) {
	for i, s := range settled {
		if p.searches++; d.excess() >= 0 || p.searches >= searchesMax {
			return
		}
		if d.saturated() {
			p.RebalanceBlocks += uint64(-d.excess())
			return
		}
		if s == nil {
			continue
		}
		from, blocks := p.source(s, d), int64(dataBlocks(s))
		// Each move lowers the sum of the squared excesses, so rebalancing ends.
		evens := blocks > 0 && from.excess() > 0 && blocks < from.excess()-d.excess()
		if evens && d.excess()+blocks <= d.share/10 && d.accepts(s, sealedBlocks(s)) {
			d.reserve(s)
			p.pull(s, d)
			from.used -= blocks
			p.RebalanceBlocks += uint64(blocks)
			p.Unfinished++
			settled[i] = nil
		}
	}
}

// source returns the disk whose copy would be surplus after a move to the given disk.
func (p *planner) source(s *table.Segment, to *disk) (from *disk) {
	if i := slices.IndexFunc(s.Copies, func(c table.Copy) bool { return p.disks[c.Disk].Node == to.Node }); i >= 0 {
		return p.disks[s.Copies[i].Disk]
	}
	for _, c := range s.Copies {
		if d := p.disks[c.Disk]; from == nil || d.excess() > from.excess() {
			from = d
		}
	}
	return from
}
