package healing

import (
	"slices"

	"dfs/pool/table"
)

// relocate is heal for a segment that a switch has yet to convert. It plans all of the segment's new copies or none, so
// that no shard is copied which a narrower layout would then discard.
func (p *planner) relocate(l layout) {
	isSound := p.table.AcrossDisks().SpareShards(l.Segment, p.isGood) >= p.Spare
	lacksDomains := p.WorkingDomains < p.Widest(p.listedDomains)+p.Spare
	switch {
	case isSound && p.table.Recovered:
	case isSound && lacksDomains: // a narrower layout would have to be widened again
		p.PausedBlocks += dataBlocks(l.Segment)
	case p.moveToWidest(l):
		p.Converting = true
	case isSound:
		p.NoRoomBlocks += dataBlocks(l.Segment)
	default:
		p.healAcrossDisks(l)
	}
}

// moveToWidest gives a segment the widest layout that has room, as new data would get. It reports whether there is one.
func (p *planner) moveToWidest(l layout) bool {
	mayConvert := !p.table.Recovered && l.Decodes(p.isGood)
	for width := p.Widest(p.WorkingDomains); width >= 1; width-- {
		to := layout{l.Segment, width}
		isWasteful := width > l.width && p.totalBlocks(to) > p.totalBlocks(l) // the heads of very short slots
		switch {
		case slices.ContainsFunc(l.Copies, to.has):
			if p.moveShards(to) {
				return true
			}
		case mayConvert && !isWasteful:
			if site := p.findSite(l, to, p.Spare); site.fit != fitsNot {
				p.addLayout(site)
				p.oweSite(site)
				return true
			}
		}
	}
	return false
}

// moveShards completes a layout that the segment has, if there is room for all the copies that it lacks.
func (p *planner) moveShards(l layout) bool {
	copies := p.spread(l, p.stays)
	staying := len(copies)
	for len(copies) < p.shards(l) {
		c, found := p.nextCopy(l, copies, slices.Collect(p.apartFrom(copies)))
		if !found {
			return false
		}
		copies = append(copies, c)
	}
	p.addOrOwe(l, copies[staying:])
	return true
}

// healAcrossDisks protects a segment against the next dead disk while the switch cannot convert it.
func (p *planner) healAcrossDisks(l layout) {
	isKept := func(c table.Copy) bool { return p.stays(c) || p.isGood(c) }
	kept := p.table.AcrossDisks().AppendSpread(nil, l.Segment, l.width, isKept)
	if len(kept) >= p.shards(l) {
		return
	}
	others := slices.DeleteFunc(slices.Clone(p.list), func(d *disk) bool {
		return slices.ContainsFunc(kept, func(c table.Copy) bool { return c.Disk == d.ID })
	})
	if c, found := p.nextCopy(l, kept, others); found {
		p.addOrOwe(l, []table.Copy{c})
	} else {
		p.BlockedBlocks += dataBlocks(l.Segment)
	}
}

// nextCopy places a shard beyond the present ones on the candidate with the most room.
func (p *planner) nextCopy(l layout, present []table.Copy, candidates []*disk) (_ table.Copy, found bool) {
	if !l.canGrow(present) {
		return table.Copy{}, false
	}
	p.searches += len(p.list)
	shard, blocks := l.absentShard(present), l.diskBlocks()
	var best *disk
	for _, d := range candidates {
		isRoomier := best == nil || d.spare() > best.spare()
		if isRoomier && d.accepts(l.Segment, shard, blocks) {
			best = d
		}
	}
	if best == nil {
		return table.Copy{}, false
	}
	return table.Copy{Disk: best.ID, Shard: shard}, true
}

// addOrOwe adds the copies. If one of their disks is busy, it only keeps their room from new data.
func (p *planner) addOrOwe(l layout, copies []table.Copy) {
	isBusy := slices.ContainsFunc(copies, func(c table.Copy) bool { return p.diskOf(c).saturated() })
	for _, c := range copies {
		if isBusy {
			p.diskOf(c).owes += l.diskBlocks()
		} else {
			p.addCopy(l, c.Shard, p.diskOf(c))
		}
	}
}

// endSwitch comes first in a plan, because a copy that moves within its node would make its segment misplaced.
func (p *planner) endSwitch() {
	if p.table.Switching && !slices.ContainsFunc(p.table.Segments, p.table.IsMisplaced) {
		p.Changes = append(p.Changes, table.EndSwitch{})
	}
}
