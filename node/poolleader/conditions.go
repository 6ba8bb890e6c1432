package poolleader

import (
	"slices"

	"dfs/internal/space"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	"dfs/pool/table"
)

type conditions = map[slot.DiskID]healing.Condition

// conditions describes each disk of the table. It is the only source of a disk's room, for Space, grants, healing,
// drains and status. Disks on one file system divide its free space.
func (r *reportSet) conditions(tab *table.Table) conditions {
	sharers := r.sharers(tab)
	all := make(conditions, len(tab.Disks))
	for _, d := range tab.Disks {
		report := r.disks[d.ID]
		if !report.working() {
			all[d.ID] = healing.Condition{Size: d.Blocks, Gone: r.patience(tab, d.ID) == 0,
				Readable: report.is(poolpb.Health_HEALTH_FAILED)}
			continue
		}
		shared := (report.FreeBytes - report.ErasableBytes) / max(1, sharers[report.FileSystem])
		offered := (shared + report.ErasableBytes) / slot.BlockSize
		size := report.UsedBytes/slot.BlockSize + offered
		taken := tab.DiskBlocks[d.ID] + report.overhead
		c := healing.Condition{Working: true, Readable: true, Checked: report.checked, Slow: report.slow(),
			Size: size, Owed: r.owed[d.ID]}
		c.Free, c.Margin, c.Overbooked = space.PoolDiskRoom(size, taken, offered)
		all[d.ID] = c
	}
	return all
}

// sharers counts the disks that take room on each file system.
func (r *reportSet) sharers(tab *table.Table) map[string]uint64 {
	sharers := map[string]uint64{}
	for _, d := range tab.Disks {
		if report := r.disks[d.ID]; report.working() && report.FileSystem != "" && d.State != table.DiskDraining {
			sharers[report.FileSystem]++
		}
	}
	return sharers
}

// overhead returns the blocks that a disk's files take beyond the table's slots, and that will not go away by
// themselves: summaries, extent trees, holes that a copy of the disk has filled, and unlisted copies that must stay. A
// report gives bounds for that number. Within them, the previous value stays.
func (r *reportSet) overhead(tab *table.Table, n *nodeReport, d diskReport) uint64 {
	id, used := slot.DiskID(d.Id), d.UsedBytes/slot.BlockSize
	previous, excess := r.disks[id], minus(used, tab.DiskBlocks[id])
	if !previous.checked || !d.checked {
		return excess
	}
	if d.Backlog > 0 {
		return previous.overhead
	}
	overhead := min(previous.overhead, minus(used+grantedBlocks(tab, id), tab.DiskBlocks[id]))
	due := func(order table.CopyName) bool { return !needed(tab, order, r.reliable) }
	allFreed := n.quiet && n.has(tab, tab.DiskChanged[id]) && !slices.ContainsFunc(tab.DiscardsOn(id), due)
	if allFreed {
		return max(overhead, excess)
	}
	return overhead
}

// grantedBlocks returns the part of the table's blocks on a disk that may be unwritten.
func grantedBlocks(tab *table.Table, id slot.DiskID) (blocks uint64) {
	for _, s := range grantedSegments(tab) {
		if i := s.CopyOn(id); i >= 0 {
			blocks += s.GrantedBlocks(s.Copies[i].Shard.Width())
		}
	}
	return blocks
}

func grantedSegments(tab *table.Table) map[slot.SegmentID]*table.Segment {
	segments := map[slot.SegmentID]*table.Segment{}
	for _, g := range tab.Grants {
		segments[g.Segment] = tab.Segment(g.Segment)
	}
	return segments
}

// minus subtracts, and stops at 0.
func minus(a, b uint64) uint64 { return a - min(a, b) }
