package healing

import (
	"slices"

	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	// rehearsedMax bounds the segments that the plans of a rehearsal examine together, to a few seconds of work. A switch
	// that is still making progress by then counts as fitting.
	rehearsedMax = 1 << 20
	// unrehearsedFraction of the free space is left out, because the real pulls end in another order.
	unrehearsedFraction = 32
)

// rehearse carries out a switch in t, as if pulls took no time. It returns the blocks that find no room. The sum of the
// free space would not tell: a segment needs both layouts for a moment, and its shards cannot be divided.
func rehearse(t *table.Table, conditions map[slot.DiskID]Condition) (blocks uint64) {
	before := t.Clone()
	t.Recovered = false
	for _, g := range before.Grants {
		t.EndWriter(0, g.Writer)
	}
	for range rehearsedMax / max(len(t.Segments), changesMax) {
		finishPulls(t)
		p := newPlanner(t, conditionsAfter(before, t, conditions))
		p.narrowing.Domains = p.WorkingDomains
		for _, d := range p.list {
			d.isInstant = true
		}
		blocks = p.unplacedBlocks()
		changes := p.plan().Changes
		if blocks == 0 || len(changes) == 0 {
			return blocks
		}
		_ = t.Apply(table.Entry{}, changes...) // the next plan sees what was refused
		t.Discards = nil
	}
	return 0
}

// unplacedBlocks returns the readable data that has no layout with all its shards on the disks that stay.
func (p *planner) unplacedBlocks() (blocks uint64) {
	for _, s := range p.table.Segments {
		if s.Decodes(p.isGood) && p.table.SpareShards(s, p.stays) < p.Spare {
			blocks += dataBlocks(s)
		}
	}
	return blocks
}

func finishPulls(t *table.Table) {
	for _, s := range slices.Clone(t.Segments) {
		for _, c := range s.Copies {
			if !c.Complete() {
				_ = t.Apply(table.Entry{}, table.SetMissing{Copy: s.NameOf(c)}) // the copy is listed
			}
		}
	}
}

// conditionsAfter returns the conditions for a later table, if no disk fails or returns.
func conditionsAfter(before, after *table.Table, conditions map[slot.DiskID]Condition) map[slot.DiskID]Condition {
	later := make(map[slot.DiskID]Condition, len(conditions))
	for id, c := range conditions {
		room := c.Free - c.Free/unrehearsedFraction + c.Margin + before.DiskBlocks[id]
		room -= min(room, after.DiskBlocks[id])
		c.Margin = min(c.Margin, room)
		c.Free = room - c.Margin
		c.Owed = 0
		c.Checked, c.Gone = c.Working, !c.Working
		later[id] = c
	}
	return later
}
