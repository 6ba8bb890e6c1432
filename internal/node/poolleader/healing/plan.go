package healing

import (
	"slices"

	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

// Plan is the next steps, and all the work that is left.
type Plan struct {
	Changes []table.Change
	Recall  map[slot.SegmentID]bool // segments whose grants are in the way
	Owed    map[slot.DiskID]uint64  // blocks for copies that later plans will add

	HealBlocks      uint64 // of segments with too few good copies
	RebalanceBlocks uint64 // of segments that have enough good copies, but on the wrong disks
	BlockedBlocks   uint64 // the part of both for which no disk has room
	Unfinished      int    // segments that have data or grants, and are not settled
	Pulling         bool   // some copy is pending
}

// Next returns the plan for a table.
func Next(t *table.Table, conditions map[slot.DiskID]Condition) Plan {
	p := newPlanner(t, conditions)
	var short [table.CopiesMax + 1][]*table.Segment // by the number of good copies
	var settled []*table.Segment
	for _, s := range t.Segments {
		good := p.countNodes(s, p.isGood)
		staying := p.countNodes(s, p.stays)
		isSettled := good == t.Copies && staying == t.Copies && len(s.Copies) == t.Copies
		switch {
		case isEmpty(s):
			p.removeIfUseless(s, isSettled)
		case isSettled:
			settled = append(settled, s)
		case staying < t.Copies:
			p.countUnfinished(s, good)
			rank := min(good, t.Copies)
			short[rank] = append(short[rank], s)
		case len(s.Copies) > t.Copies:
			p.countUnfinished(s, good)
			p.trim(s)
		default: // waiting
			p.countUnfinished(s, good)
		}
	}
	for _, segments := range short {
		for _, s := range segments {
			p.heal(s)
		}
	}
	healingGoesOn := p.HealBlocks > p.BlockedBlocks
	if !healingGoesOn && p.maySearch() && !t.Recovered {
		p.rebalance(settled)
	}
	return p.Plan
}

func isEmpty(s *table.Segment) bool { return dataBlocks(s) == 0 && s.Granted == "" && s.Held() == "" }

// removeIfUseless removes an empty segment, unless it is worth keeping for new data.
func (p *planner) removeIfUseless(s *table.Segment, isSettled bool) {
	if p.table.Recovered {
		return
	}
	takesData := isSettled && s.Open()
	// A used segment has summaries on its disks, which an empty pool should not keep.
	isLeftover := s.Next > 0 && p.table.LiveBlocks+p.table.DroppedBlocks == 0
	if !takesData || isLeftover {
		p.propose(s, table.RemoveSegment(s.ID))
	}
}

func (p *planner) countUnfinished(s *table.Segment, goodCopies int) {
	p.Unfinished++
	if goodCopies < p.table.Copies {
		p.HealBlocks += dataBlocks(s)
	} else {
		p.RebalanceBlocks += dataBlocks(s)
	}
}

// Shortfall returns the blocks for which the other disks have no room, if the given disks leave. It places the copies
// of all draining disks as heal would.
func Shortfall(t *table.Table, conditions map[slot.DiskID]Condition, leaving []slot.DiskID) (blocks uint64) {
	p := newPlanner(t, conditions)
	for _, d := range p.list {
		if slices.Contains(leaving, d.ID) {
			d.State = table.DiskDraining
		}
	}
	p.setShares(t.LiveBlocks + t.DroppedBlocks)
	for _, s := range t.Segments {
		if !p.reserveReplacements(s) {
			blocks += dataBlocks(s)
		}
	}
	return blocks
}

// reserveReplacements reserves room for the copies that must replace those on draining disks. It reports whether all
// of them fit.
func (p *planner) reserveReplacements(s *table.Segment) bool {
	nodes := p.appendNodes(nil, s, p.stays)
	for _, c := range s.Copies {
		if len(nodes) >= p.table.Copies {
			break
		}
		if p.disks[c.Disk].State != table.DiskDraining {
			continue
		}
		target := p.target(s, nodes)
		if target == nil {
			return false
		}
		target.reserve(s)
		nodes = append(nodes, target.Node)
	}
	return true
}
