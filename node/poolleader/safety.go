package poolleader

import (
	"cmp"
	"slices"

	"dfs/node/poolleader/remains"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// safety also returns how many more disks may fail.
func (r *reportSet) safety(tab *table.Table, damage map[slot.SegmentID]remains.Damage) (out report.Safety, disks int) {
	out, disks = report.Safety{Survives: tab.Spare(), Recovered: tab.Recovered}, tab.Spare()
	out.NewerDisk = newerDiskOf(tab)
	if tab.Home != "" {
		out.Survives = 0
	}
	isUp := map[slot.DiskID]bool{}
	for _, d := range tab.Disks {
		isUp[d.ID] = !r.down(d.ID)
	}
	works := func(c table.Copy) bool { return isUp[c.Disk] }
	for _, s := range tab.Segments {
		blocks := s.LiveBlocks + s.DroppedBlocks
		if blocks == 0 {
			continue
		}
		spare := leastSpare(tab.AcrossNodes(), s, works)
		if spare >= tab.Spare() {
			continue
		}
		out.Survives = min(out.Survives, max(0, spare))
		disks = min(disks, max(0, leastSpare(tab.AcrossDisks(), s, works)))
		if spare = leastSpare(tab.DomainsOf(s), s, works); spare < tab.Spare() {
			out.DegradedSegments++
		}
		if spare < 0 {
			lost, slotBytes := s.Lacking(table.AnyCopy), blocks*slot.BlockSize/uint64(max(1, s.Held().Count()))
			lacking, damaged := s.Lacking(works), damage[s.ID].Slots
			out.DamagedBytes += uint64(lacking.Intersect(damaged).Count()) * slotBytes
			lost = lost.Minus(damaged)
			unreachable := lacking.Minus(lost).Minus(damaged)
			out.LostBytes += uint64(lost.Count()) * slotBytes
			out.UnusedLostBytes += uint64(lost.Intersect(s.Dropped).Count()) * slotBytes
			out.UnreachableBytes += uint64(unreachable.Count()) * slotBytes
			out.UnusedUnreachableBytes += uint64(unreachable.Intersect(s.Dropped).Count()) * slotBytes
		}
	}
	return out, disks
}

// leastSpare returns the fewest spare shards that any one slot of a segment with data has on the counted copies.
func leastSpare(domains table.Domains, s *table.Segment, counts func(table.Copy) bool) int {
	if !slices.ContainsFunc(s.Copies, func(c table.Copy) bool { return c.Missing != "" }) { // all slots are alike
		return domains.SpareShards(s, func(c table.Copy) bool { return !c.Pending && counts(c) })
	}
	least := table.CopiesMax
	for n := range s.Classes() {
		least = min(least, domains.SpareShards(s, func(c table.Copy) bool { return c.Holds(n) && counts(c) }))
	}
	return least
}

// describeLayouts says how much data has each layout, and what that saves. A pool that has only whole copies lists none.
func describeLayouts(tab *table.Table, out *report.Pool) {
	var layouts []report.Layout
	for _, s := range tab.Segments {
		width, shards := mainLayout(tab, s)
		bytes := (s.LiveBlocks + s.DroppedBlocks) * slot.BlockSize
		if bytes == 0 || shards == 0 {
			continue
		}
		spare, absent := max(0, shards-width), max(0, width-shards)
		i := slices.IndexFunc(layouts, func(l report.Layout) bool {
			return l.Data == width && l.Spare == spare && l.Absent == absent
		})
		if i < 0 {
			i = len(layouts)
			layouts = append(layouts, report.Layout{Data: width, Spare: spare, Absent: absent})
		}
		layouts[i].Bytes += bytes
		shardBlocks := s.SealedBlocks(width)
		layouts[i].DiskBytes += uint64(shards) * shardBlocks * slot.BlockSize
		out.SavedBytes += minus(uint64(spare+1)*s.SealedBlocks(1), uint64(width+spare)*shardBlocks) * slot.BlockSize
	}
	slices.SortFunc(layouts, func(a, b report.Layout) int { return cmp.Or(b.Data-a.Data, b.Spare-a.Spare, a.Absent-b.Absent) })
	if tab.Parity {
		out.Parity = tab.Spare()
	}
	if tab.Parity || len(layouts) > 0 && layouts[0].Data > 1 {
		out.Layouts = layouts
	}
}

// mainLayout returns the layout that holds a segment's data now, and its different shards.
func mainLayout(tab *table.Table, s *table.Segment) (width, shards int) {
	isFilled := func(c table.Copy) bool { return !c.Pending }
	for w := range s.Widths() {
		if n := tab.DomainsOf(s).CountSpread(s, w, isFilled); width == 0 || n-w > shards-width {
			width, shards = w, n
		}
	}
	return width, shards
}
