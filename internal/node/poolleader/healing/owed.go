package healing

import (
	"slices"

	"dfs/internal/pool/table"
)

// owe sets room aside for the copies that a segment lacks beyond those on the given nodes, so that new data cannot take
// it. A disk may owe more than it has: the room that removals make there then goes to healing too.
func (p *planner) owe(s *table.Segment, nodes []string) {
	blocks := sealedBlocks(s)
	for len(nodes) < p.table.Copies {
		d := p.roomiest(s, blocks, nodes)
		if d == nil {
			return
		}
		d.owes += blocks
		p.Owed[d.ID] = d.owes
		nodes = append(nodes, d.Node)
	}
}

// roomiest returns the disk with the most spare room that could hold a copy of s, outside the given nodes, or nil.
func (p *planner) roomiest(s *table.Segment, blocks uint64, nodes []string) (best *disk) {
	for _, d := range p.list {
		isRoomier := best == nil || d.spare() > best.spare()
		if isRoomier && d.couldHold(s, blocks) && !slices.Contains(nodes, d.Node) {
			best = d
		}
	}
	return best
}

// spare returns the free blocks that are not owed. It may be negative.
func (d *disk) spare() int64 { return int64(d.Free) - int64(d.owes) }

// couldHold is accepts, once enough other data has been removed from the disk.
func (d *disk) couldHold(s *table.Segment, blocks uint64) bool {
	return !d.Overbooked && d.Size >= blocks && d.accepts(s, 0)
}
