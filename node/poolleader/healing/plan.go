package healing

import (
	"slices"

	"dfs/pool/slot"
	"dfs/pool/table"
)

// Plan is the next steps, and all the work that is left.
type Plan struct {
	Changes []table.Change
	Recall  map[slot.SegmentID]bool // segments whose grants are in the way
	Urgent  map[slot.SegmentID]bool // segments with grants that lack a copy, or have one on a disk that leaves
	Owed    map[slot.DiskID]uint64  // blocks for copies that later plans will add

	HealBlocks      uint64 // of segments with too few good copies
	RebalanceBlocks uint64 // of segments that have enough good copies, but on the wrong disks
	BlockedBlocks   uint64 // the part of both for which no disk has room
	LostBlocks      uint64 // the part of HealBlocks with slots that no healing can restore
	Unfinished      int    // segments that have data or grants, and are not settled
	Pulling         bool   // some copy is pending
	WorkingDomains  int    // failure domains with a disk that takes copies
	Conversions

	awaitsSilentDisk, hasUnreachableData bool
}

// Conversions is the work that changes layouts, and what stands in its way. Its sizes count a segment's data once.
type Conversions struct {
	Converting    bool   // a conversion is under way, or will begin without a change of the disks
	ConvertBlocks uint64 // that are left to convert
	NoRoomBlocks  uint64 // the part of ConvertBlocks for which the disks have no room
	PausedBlocks  uint64 // the part of ConvertBlocks for which a switch awaits a node or a disk that is gone
	SkippedBlocks uint64 // that are not converted, because some of their slots are unreadable

	// The parts of BlockedBlocks that a narrower layout could heal:
	AwaitDiskBlocks uint64 // narrowing has not started
	ExposedBlocks   uint64 // the part of AwaitDiskBlocks without a spare shard
	TooFullBlocks   uint64 // narrowing would leave too little room, whether it has started or not
}

// HealableBlocks returns the part of HealBlocks that the present disks can heal.
func (p Plan) HealableBlocks() uint64 {
	return p.HealBlocks - min(p.HealBlocks, p.BlockedBlocks+p.LostBlocks)
}

// Next returns the plan for a table.
func Next(t *table.Table, conditions map[slot.DiskID]Condition, narrowing Narrowing) Plan {
	p := newPlanner(t, conditions)
	p.narrowing = narrowing
	return p.plan()
}

func (p *planner) plan() Plan {
	t := p.table
	p.endSwitch()
	var work backlog
	for _, s := range t.Segments {
		p.classify(s, &work)
	}
	p.isTooFull = !p.keepsRoom(site{})
	for _, layouts := range work.short {
		for _, l := range layouts {
			p.heal(l)
		}
	}
	for _, l := range work.retiring {
		p.addAbsent(l)
	}
	rebalancingWaits := p.HealBlocks > p.BlockedBlocks || p.awaitsDomain
	conversionsWait := p.HealableBlocks() > 0 || p.awaitsDomain
	for _, l := range work.due {
		if conversionsWait && (t.Widening || l.width > p.WidthMax) {
			p.ConvertBlocks += dataBlocks(l.Segment)
		} else if conversionsWait || !p.convert(l) {
			work.settled = append(work.settled, l)
		}
	}
	p.steerWidening(conversionsWait || t.Recovered)
	if !rebalancingWaits && !p.Converting && p.maySearch() && !t.Recovered {
		p.rebalance(work.settled)
	}
	p.Owed = p.owed()
	return p.Plan
}

// backlog is the layouts that need a search among the disks.
type backlog struct {
	short    [table.CopiesMax + 1][]layout // by one more than their good spare shards
	retiring []layout                      // short, and to be removed when a conversion ends
	due      []layout                      // settled, but to be converted
	settled  []layout
}

// classify takes a segment's next step if that needs no search, and otherwise adds the segment to the backlog.
func (p *planner) classify(s *table.Segment, work *backlog) {
	l := p.goal(s)
	isSettled := p.isSettled(l)
	switch {
	case isEmpty(s):
		p.removeIfUseless(s, isSettled)
		return
	case isSettled && p.isDue(l):
		work.due = append(work.due, l)
		return
	case isSettled:
		work.settled = append(work.settled, l)
		return
	}
	good, staying := p.table.DomainsOf(s).SpareShards(s, p.isGood), p.spare(l, p.stays)
	p.countUnfinished(l, good)
	if s.Granted != "" && (staying < p.Spare || slices.ContainsFunc(s.Copies, p.leaves)) {
		p.Urgent[s.ID] = true
	}
	if s.Lacking(table.AnyCopy) != "" {
		p.LostBlocks += dataBlocks(s)
		if l.width != p.Widest(p.WorkingDomains) || !l.isOnly() {
			p.SkippedBlocks += dataBlocks(s)
		}
	} else if good < 0 {
		p.hasUnreachableData = true
	}
	switch {
	case !l.isOnly():
		short, hasRemoval := p.retire(l)
		work.retiring = append(work.retiring, short...)
		if hasRemoval { // this plan still sees the removed layout, and might add shards to it
			return
		}
	case p.table.IsMisplaced(s):
		p.ConvertBlocks += dataBlocks(s)
		p.Converting = p.Converting || staying >= p.Spare
	case staying >= p.Spare && p.isDue(l):
		p.postpone(l)
	}
	if staying < p.Spare {
		rank := max(0, min(good, p.Spare)+1)
		work.short[rank] = append(work.short[rank], l)
	} else if l.isOnly() && len(s.Copies) > p.shards(l) {
		p.trim(l)
	}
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

func (p *planner) countUnfinished(l layout, goodSpare int) {
	p.Unfinished++
	if goodSpare < p.Spare {
		p.HealBlocks += dataBlocks(l.Segment)
	} else if l.isOnly() && !p.table.IsMisplaced(l.Segment) {
		p.RebalanceBlocks += dataBlocks(l.Segment)
	}
}
