package healing

import (
	"dfs/pool/slot"
	"dfs/pool/table"
)

// owe sets room aside for the copies that a layout lacks beyond the staying ones, so that new data cannot take it. A
// disk may owe more than it has: the room that removals make there then goes to healing too.
func (p *planner) owe(l layout, staying []table.Copy) {
	for len(staying) < p.shards(l) && p.mayGrow(l, staying) {
		d := p.roomiest(l, staying)
		if d == nil {
			return
		}
		d.owes += l.diskBlocks()
		staying = append(staying, table.Copy{Disk: d.ID, Shard: l.absentShard(staying)})
	}
}

// oweSite sets room aside for a conversion that takes space, and that a later plan will begin.
func (p *planner) oweSite(s site) {
	if s.fit != fitsLater || len(s.disks) == 0 {
		return
	}
	for _, d := range s.disks {
		d.owes += s.to.diskBlocks()
	}
	for _, c := range s.from.Copies {
		p.diskOf(c).repaid += s.from.diskBlocks()
	}
}

// owed returns what each disk owes.
func (p *planner) owed() map[slot.DiskID]uint64 {
	owed := map[slot.DiskID]uint64{}
	for _, d := range p.list {
		if d.owes > d.repaid {
			owed[d.ID] = d.owes - d.repaid
		}
	}
	return owed
}

// roomiest returns the disk with the most spare room that could hold the next copy beside the staying ones, or nil.
func (p *planner) roomiest(l layout, staying []table.Copy) (best *disk) {
	shard, blocks := l.absentShard(staying), l.diskBlocks()
	for d := range p.apartFrom(staying) {
		isRoomier := best == nil || d.spare() > best.spare()
		if isRoomier && d.couldHold(l.Segment, shard, blocks) {
			best = d
		}
	}
	return best
}

// spare returns the free blocks that are not owed. It may be negative.
func (d *disk) spare() int64 { return int64(d.Free) - int64(d.owes) }

// couldHold is accepts, once enough other data has been removed from the disk.
func (d *disk) couldHold(s *table.Segment, shard slot.Shard, blocks uint64) bool {
	return !d.Overbooked && d.Size >= blocks && d.accepts(s, shard, 0)
}
