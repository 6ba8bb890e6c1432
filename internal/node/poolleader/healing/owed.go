package healing

import (
	"slices"

	"dfs/internal/pool/table"
)

// owe sets room aside for the copies that a segment lacks, so that new data cannot take it. A disk may owe more than
// it has: the room that removals make there then goes to healing too.
func (p *planner) owe(s *table.Segment, nodes []string) {
	blocks := sealedBlocks(s)
	spare := func(d *disk) int64 { return int64(d.Free) - int64(d.owes) }
	for len(nodes) < p.table.Copies {
		var best *disk
		for _, d := range p.list {
			if (best == nil || spare(d) > spare(best)) && d.couldHold(s, blocks) && !slices.Contains(nodes, d.Node) {
				best = d
			}
		}
		if best == nil {
			return
		}
		best.owes += blocks
		p.Owed[best.ID] = best.owes
		nodes = append(nodes, best.Node)
	}
}

// couldHold is accepts, once enough other data has been removed from the disk.
func (d *disk) couldHold(s *table.Segment, blocks uint64) bool {
	return !d.Overbooked && d.Size >= blocks && d.accepts(s, 0)
}
