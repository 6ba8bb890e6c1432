package sim

import (
	"fmt"
	"slices"

	"dfs/pool/slot"
	"dfs/pool/table"
)

// domains returns a copy's failure domain.
type domains func(table.Copy) string

func ownDomain(c table.Copy) string { return c.Disk.String() }

func domainsIn(t *table.Table) domains {
	return func(c table.Copy) string {
		d, _ := t.Disk(c.Disk)
		return d.Node
	}
}

func only(copies []table.Copy, keep func(table.Copy) bool) []table.Copy {
	return slices.DeleteFunc(slices.Clone(copies), func(c table.Copy) bool { return !keep(c) })
}

func withWidth(copies []table.Copy, width int) []table.Copy {
	return only(copies, func(c table.Copy) bool { return c.Shard.Width() == width })
}

func widthsOf(copies []table.Copy) (widths []int) {
	for _, c := range copies {
		widths = append(widths, c.Shard.Width())
	}
	slices.Sort(widths)
	return slices.Compact(widths)
}

// spareShards returns the failures that the best layout survives. It is negative if no layout can be decoded. It tries
// all choices, and so shares no code with the table's own count.
func spareShards(copies []table.Copy, domainOf domains) int {
	spare := -slot.WidthMax
	for _, width := range widthsOf(copies) {
		spare = max(spare, mostApart(withWidth(copies, width), domainOf)-width)
	}
	return spare
}

// mostApart returns the most copies of a layout that have different shards, in different domains.
func mostApart(copies []table.Copy, domainOf domains) int {
	if len(copies) == 0 {
		return 0
	}
	first, rest := copies[0], copies[1:]
	isApart := func(c table.Copy) bool {
		return domainOf(c) != domainOf(first) && (c.Shard != first.Shard || c.Shard == slot.Whole)
	}
	return max(mostApart(rest, domainOf), 1+mostApart(only(rest, isApart), domainOf))
}

func describeCopies(s *table.Segment) (list []string) {
	for _, c := range s.Copies {
		list = append(list, fmt.Sprintf("{k%d.%d on %v, pending %v, lacks %d}", c.Shard.Width(), c.Shard.Index(), c.Disk,
			c.Pending, c.Missing.Count()))
	}
	return list
}

// lookUp returns what a version of a segment says about a copy.
func lookUp(s *table.Segment, c table.Copy) (_ table.Copy, listed bool) {
	if i := s.Find(c.Disk, c.Shard); i >= 0 && s.Copies[i].ID == c.ID {
		return s.Copies[i], true
	}
	return table.Copy{}, false
}

// checkRemovals checks that no copy has left a segment that needed it. It needs mu.
//
// Several entries may lie between the two tables. So the check takes the kinder of their settings and of their reports,
// and assumes that rot in a removed copy was reported first.
func (a *audit) checkRemovals(oldTable *table.Table, old, s *table.Segment) {
	isRemoved := func(c table.Copy) bool {
		_, listed := lookUp(s, c)
		_, diskRemains := a.table.Disk(c.Disk)
		return !listed && diskRemains
	}
	if !slices.ContainsFunc(old.Copies, isRemoved) {
		return
	}
	wasComplete := func(c table.Copy) bool {
		now, listed := lookUp(s, c)
		return c.Complete() && (listed && now.Complete() || isRemoved(c) && !a.diskOf(c).rotten.Load())
	}
	isComplete := func(c table.Copy) bool {
		before, listed := lookUp(old, c)
		return c.Complete() || listed && before.Complete()
	}
	before := spareShards(only(old.Copies, wasComplete), domainsIn(oldTable))
	after := spareShards(only(s.Copies, isComplete), domainsIn(oldTable))
	if after < max(0, min(before, oldTable.Spare(), a.table.Spare())) {
		a.p.w.fail("parity rule 5: by index %d, segment %v goes from %d to %d spare shards: from %v to %v", a.index, s.ID,
			before, after, describeCopies(old), describeCopies(s))
	}
}

// survivesALoss reports whether all data has a complete spare shard.
func (a *audit) survivesALoss() bool {
	return !slices.ContainsFunc(a.observe().Segments, func(s *table.Segment) bool {
		return s.Held() != "" && spareShards(only(s.Copies, table.Copy.Complete), ownDomain) < 1
	})
}

// isConverting reports whether any segment has several layouts.
func (a *audit) isConverting() bool {
	return slices.ContainsFunc(a.observe().Segments, func(s *table.Segment) bool { return len(widthsOf(s.Copies)) > 1 })
}

// countConversions counts what has happened to the layouts of a segment with data. It needs mu.
func (a *audit) countConversions(old, s *table.Segment) {
	if s.Held() == "" {
		return
	}
	before, after := widthsOf(old.Copies), widthsOf(s.Copies)
	if len(after) != 1 {
		return
	}
	if len(before) == 2 && slices.Contains(before, after[0]) {
		kept, removed := withWidth(old.Copies, after[0]), withWidth(old.Copies, before[0]+before[1]-after[0])
		a.p.count(a.classify(kept, removed), 1)
	}
	if s.Held().Minus(old.Held()) != "" && after[0] > 1 && len(s.Copies) > after[0] {
		a.p.count([...]poolEvent{1: wroteParity1, 2: wroteParity2}[min(len(s.Copies)-after[0], slot.ParityMax)], 1)
	}
	isRebuilt := func(c table.Copy) bool {
		was, _ := lookUp(old, c)
		twins := only(old.Copies, func(twin table.Copy) bool { return twin.Shard == c.Shard && a.isOnLostDisk(twin) })
		return c.Shard != slot.Whole && was.Pending && c.Complete() && len(twins) > 0
	}
	a.p.count(shardRebuilt, len(only(s.Copies, isRebuilt)))
}

// classify names the end of a conversion. It needs mu.
func (a *audit) classify(kept, removed []table.Copy) poolEvent {
	to, from := kept[0].Shard.Width(), removed[0].Shard.Width()
	switch {
	case kept[0].ID.Compare(removed[0].ID) < 0:
		return conversionCancelled
	case from == 1:
		return convertedToParity
	case to == 1 && !a.table.Parity:
		return convertedToCopies
	case to > from:
		return segmentWidened
	case slices.ContainsFunc(removed, a.isOnLostDisk):
		return narrowedAfterLoss
	}
	return segmentNarrowed
}

// isOnLostDisk needs mu.
func (a *audit) isOnLostDisk(c table.Copy) bool {
	_, listed := a.table.Disk(c.Disk)
	return !listed || a.diskOf(c).isLost()
}
