package healing

import (
	"slices"

	"dfs/pool/slot"
	"dfs/pool/table"
)

// Shortfall returns the blocks for which the other disks have no room, if the given disks leave. It places the copies
// of all draining disks as heal would. During a switch, it places the misplaced segments too.
func Shortfall(t *table.Table, conditions map[slot.DiskID]Condition, leaving []slot.DiskID) (blocks uint64) {
	t = t.Clone()
	for i, d := range t.Disks {
		if slices.Contains(leaving, d.ID) {
			t.Disks[i].State = table.DiskDraining
		}
	}
	if t.Switching {
		return rehearse(t, conditions)
	}
	p := newPlanner(t, conditions)
	p.awaitsSilentDisk = false // a silent disk takes nothing
	for _, s := range t.Segments {
		p.searches = 0
		if l := p.goal(s); !p.reserveReplacements(l) && !p.reserveNarrower(l) {
			blocks += dataBlocks(s)
		}
	}
	return blocks
}

// reserveReplacements reserves room in l for the copies that must replace those on draining disks, of any layout. It
// reports whether all of them fit.
func (p *planner) reserveReplacements(l layout) bool {
	staying := p.spread(l, p.stays)
	for _, c := range l.Copies {
		if len(staying) >= p.shards(l) {
			break
		}
		if !p.isDraining(c) {
			continue
		}
		target := p.target(l, staying)
		if target == nil {
			return false
		}
		target.reserve(l)
		staying = append(staying, table.Copy{Disk: target.ID, Shard: l.absentShard(staying)})
	}
	return true
}

// reserveNarrower counts the room that a narrower layout takes in place of l. It reports whether there is one that fits.
func (p *planner) reserveNarrower(l layout) bool {
	site := p.findNarrower(l)
	if site.fit == fitsNot {
		return false
	}
	for _, c := range l.Copies {
		p.diskOf(c).Free += layoutOf(l.Segment, c).diskBlocks()
	}
	for _, d := range site.disks {
		d.reserve(site.to)
	}
	return true
}
