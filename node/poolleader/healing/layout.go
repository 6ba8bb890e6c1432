package healing

import (
	"cmp"
	"slices"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// layout is a segment's copies of one width.
type layout struct {
	*table.Segment
	width int
}

func layoutOf(s *table.Segment, c table.Copy) layout { return layout{s, c.Shard.Width()} }

// has reports whether a copy of the segment belongs to the layout.
func (l layout) has(c table.Copy) bool { return c.Shard.Width() == l.width }

// isOnly reports whether the segment has no other layout.
func (l layout) isOnly() bool {
	return !slices.ContainsFunc(l.Copies, func(c table.Copy) bool { return !l.has(c) })
}

// isNarrowest reports whether the segment has no narrower layout.
func (l layout) isNarrowest() bool {
	return !slices.ContainsFunc(l.Copies, func(c table.Copy) bool { return c.Shard.Width() < l.width })
}

// dataBlocks returns the segment's data.
func dataBlocks(s *table.Segment) uint64 { return s.LiveBlocks + s.DroppedBlocks }

// shardBlocks returns the data that one complete copy holds.
func (l layout) shardBlocks() uint64 { return dataBlocks(l.Segment) / uint64(l.width) }

// diskBlocks returns what one copy takes on its disk, with the slots' heads, if the segment's grants end now.
func (l layout) diskBlocks() uint64 { return l.SealedBlocks(l.width) }

// canGrow reports whether the layout has a shard beyond the given copies. The settings may ask for more whole copies than
// a layout with parity has spare shards.
func (l layout) canGrow(present []table.Copy) bool {
	return l.width == 1 || len(present) < l.width+slot.ParityMax
}

// absentShard returns the first shard that is none of the given copies'.
func (l layout) absentShard(present []table.Copy) slot.Shard {
	for index := 0; ; index++ {
		shard := slot.ShardOf(l.width, index)
		if shard == slot.Whole || !slices.ContainsFunc(present, func(c table.Copy) bool { return c.Shard == shard }) {
			return shard
		}
	}
}

// shards returns the number of copies that the settings ask of a layout.
func (p *planner) shards(l layout) int { return l.width + p.Spare }

func (p *planner) spread(l layout, counts func(table.Copy) bool) []table.Copy {
	return p.table.Spread(l.Segment, l.width, counts)
}

// spare returns the failures that the layout survives with the counted copies. It is negative if they are too few.
func (p *planner) spare(l layout, counts func(table.Copy) bool) int {
	return p.table.Domains().CountSpread(l.Segment, l.width, counts) - l.width
}

// isSettled reports whether the segment has exactly the layout's shards, each good, staying and in a domain of its own.
// Most segments do, so this needs no search and no memory.
func (p *planner) isSettled(l layout) bool {
	if len(l.Copies) != p.shards(l) {
		return false
	}
	var taken domainSet
	for i, c := range l.Copies {
		domain := p.diskOf(c).domain
		isTwin := func(other table.Copy) bool { return c.Shard != slot.Whole && other.Shard == c.Shard }
		isApart := !taken.has(domain) && !slices.ContainsFunc(l.Copies[:i], isTwin)
		if !l.has(c) || !p.isGood(c) || !p.stays(c) || !isApart {
			return false
		}
		taken.add(domain)
	}
	return true
}

// hasLoss reports whether a layout is short of a copy that the table lists. Without a loss it may still be short,
// because the settings have changed, or a disk was forgotten.
func (p *planner) hasLoss(l layout) bool {
	return p.spare(l, p.stays) < min(p.Spare, p.spare(l, table.AnyCopy))
}

// goal returns the layout that the segment is to keep.
func (p *planner) goal(s *table.Segment) layout {
	if len(s.Copies) == 0 {
		return layout{s, 1}
	}
	best := layoutOf(s, s.Copies[0])
	for width := range s.Widths() {
		if l := (layout{s, width}); l != best && p.merit(l).compare(p.merit(best)) > 0 {
			best = l
		}
	}
	return best
}

// merit ranks the layouts of a segment. An earlier field outweighs all later ones.
type merit struct {
	reach   int  // spare shards that the pool has domains for, up to those that the settings ask for
	staying int  // spare shards that stay, with the same limit
	good    int  // spare shards; they count only between layouts that need healing
	allowed bool // by the settings
	width   int
}

func (p *planner) merit(l layout) merit {
	m := merit{reach: min(p.listedDomains-l.width, p.Spare), staying: min(p.spare(l, p.stays), p.Spare),
		allowed: l.width <= p.WidthMax, width: l.width}
	if m.staying < p.Spare {
		m.good = p.spare(l, p.isGood)
	}
	return m
}

func (a merit) compare(b merit) int {
	return cmp.Or(cmp.Compare(a.reach, b.reach), cmp.Compare(a.staying, b.staying), cmp.Compare(a.good, b.good),
		cmp.Compare(fields.Bit(a.allowed), fields.Bit(b.allowed)), cmp.Compare(a.width, b.width))
}
