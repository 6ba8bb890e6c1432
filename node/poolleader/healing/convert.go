package healing

import (
	"slices"

	"dfs/pool/table"
)

// isDue reports whether the settings, or a widening, ask for another layout than l.
func (p *planner) isDue(l layout) bool {
	return l.width > p.WidthMax || p.widens && l.width < p.Widest(p.WorkingDomains)
}

// convert begins the conversion of a segment that is due, or counts why it cannot begin. It reports whether the segment
// will be converted without a change of the disks.
func (p *planner) convert(l layout) bool {
	if p.table.Recovered || !l.Decodes(p.isGood) {
		return false
	}
	if l.width > p.WidthMax {
		return p.toCopies(l)
	}
	return p.widen(l)
}

// postpone counts a segment that is due, but that must first lose a copy or finish a pull.
func (p *planner) postpone(l layout) {
	if l.Decodes(p.isGood) && (p.table.Widening || l.width > p.WidthMax) {
		p.Converting = true
		p.ConvertBlocks += dataBlocks(l.Segment)
	}
}

func (p *planner) toCopies(l layout) bool {
	site := p.findSite(l, layout{l.Segment, 1}, p.On(p.WorkingDomains).Spare)
	if site.fit == fitsNot {
		p.countNoRoom(l)
		return false
	}
	p.begin(site)
	p.oweSite(site)
	return true
}

// widen takes the widest layout that has room, and that saves space. In unequal domains some segments stay narrow. That
// is a lack of room only while much space is stranded.
func (p *planner) widen(l layout) bool {
	wouldSave := false
	for width := p.Widest(p.WorkingDomains); width > l.width; width-- {
		wider := layout{l.Segment, width}
		if p.totalBlocks(wider) > p.totalBlocks(l) { // the heads of very short slots
			continue
		}
		wouldSave = true
		if site := p.findSite(l, wider, p.Spare); site.fit != fitsNot {
			p.widened = true
			p.begin(site)
			return true
		}
	}
	if wouldSave && p.stranded && p.table.Widening {
		p.countNoRoom(l)
	}
	return false
}

func (p *planner) totalBlocks(l layout) uint64 { return uint64(p.shards(l)) * l.diskBlocks() }

func (p *planner) countNoRoom(l layout) {
	p.ConvertBlocks += dataBlocks(l.Segment)
	p.NoRoomBlocks += dataBlocks(l.Segment)
}

// begin counts a conversion, and adds its layout.
func (p *planner) begin(s site) {
	p.Converting = true
	p.ConvertBlocks += dataBlocks(s.to.Segment)
	p.addLayout(s)
}

// addLayout adds the new layout if its site is ready. Otherwise a later plan does.
func (p *planner) addLayout(s site) {
	if s.fit != fitsNow {
		return
	}
	change := table.AddLayout{Segment: s.to.ID, Width: s.to.width}
	for _, d := range s.disks {
		d.reserve(s.to)
		d.countPull(s.to)
		change.Disks = append(change.Disks, d.ID)
	}
	p.expectRemoval(s.from)
	p.propose(s.to.Segment, change)
}

// expectRemoval counts the room that a layout will leave.
func (p *planner) expectRemoval(l layout) {
	for _, c := range l.Copies {
		if d := p.diskOf(c); l.has(c) {
			d.used -= int64(l.shardBlocks())
			d.relief += l.diskBlocks()
		}
	}
}

// retire removes a segment's other layouts as soon as that is safe. That finishes or cancels a conversion. It returns
// those of them that need healing meanwhile, and whether it has planned a removal.
func (p *planner) retire(goal layout) (short []layout, hasRemoval bool) {
	isStuck := goal.Lacking(table.AnyCopy) != ""
	if !isStuck {
		p.ConvertBlocks += dataBlocks(goal.Segment)
	}
	isPulling := slices.ContainsFunc(goal.Copies, func(c table.Copy) bool { return goal.has(c) && !c.Complete() })
	for width := range goal.Widths() {
		other, change := layout{goal.Segment, width}, table.RemoveLayout{Segment: goal.ID, Width: width}
		if other == goal {
			continue
		}
		isRemovable := p.replaces(goal, other) && change.Check(p.table) == nil
		if isRemovable && !hasRemoval { // the table may accept each of two removals, but not both
			p.propose(goal.Segment, change)
			hasRemoval = true
		} else if !isRemovable && p.healsMeanwhile(goal, other) {
			short = append(short, other)
		}
		if isRemovable || isPulling && !isStuck {
			p.Converting = true
			p.expectRemoval(other)
		}
	}
	return short, hasRemoval
}

// healsMeanwhile reports whether other needs another copy until it is removed. It does if it is at least as safe as goal,
// and has lost a copy. It also does if both layouts are short, because no disk may have room for goal's next copy.
func (p *planner) healsMeanwhile(goal, other layout) bool {
	if p.table.IsMisplaced(goal.Segment) { // relocate looks at all layouts
		return false
	}
	areBothShort := max(p.spare(goal, p.stays), p.spare(other, p.stays)) < p.Spare
	return (p.hasLoss(other) || areBothShort) && p.spare(other, p.isGood) >= p.spare(goal, p.isGood)
}

// replaces reports whether the data is as safe with the reliable copies of goal alone as the settings ask, or safer than
// with other. Other counts across disks, where it is at its best: shards in one box still protect against a dead disk.
func (p *planner) replaces(goal, other layout) bool {
	spare := p.spare(goal, p.isReliable)
	mayReturn := p.table.IsMisplaced(other.Segment) // one box that is off can then hide a whole layout
	mayHelp := func(c table.Copy) bool {
		return p.diskOf(c).Working || mayReturn && !c.Pending // a pending copy may be an unlisted copy with data
	}
	otherSpare := p.table.AcrossDisks().CountSpread(other.Segment, other.width, mayHelp) - other.width
	return spare >= p.Spare || spare >= 0 && spare > otherSpare
}

// steerWidening keeps the table's flag set from the first step of a widening to its end.
func (p *planner) steerWidening(isPaused bool) {
	allWork := !slices.ContainsFunc(p.list, func(d *disk) bool { return !d.Working && d.State != table.DiskDraining })
	isOver := !isPaused && allWork && !p.Converting && p.NoRoomBlocks == 0 && p.maySearch()
	if p.table.Widening && isOver || !p.table.Widening && p.widened {
		p.Changes = append(p.Changes, table.SetWidening{On: !p.table.Widening, For: p.table.Settings})
	}
}
