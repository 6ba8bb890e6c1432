package healing

import (
	"dfs/pool/slot"
	"dfs/pool/table"
)

// A disk takes another pending copy while it has fewer than pullsMin. It takes up to pullsMax while they are smaller
// than pullBlocks together.
const (
	pullsMin   = 2
	pullsMax   = 32
	pullBlocks = 256 << 20 / slot.BlockSize
)

// Condition is what the leader knows about a disk beyond the table.
type Condition struct {
	Working    bool
	Readable   bool   // its node may still supply slots
	Checked    bool   // its node has compared it with the table since it returned
	Gone       bool   // it does not work, and the leader has stopped waiting
	Slow       bool   // it gets a copy only if no other disk can take that
	Size, Free uint64 // in blocks; Free leaves out what grants and pending copies will take
	Margin     uint64 // the room beyond Free, which only conversions may take
	Owed       uint64 // from the last Plan
	Overbooked bool   // it has no room for the slots that its copies lack, or that are granted
}

// ForNewData returns the blocks that may be granted.
func (c Condition) ForNewData() uint64 { return c.Free - min(c.Free, c.Owed) }

// disk is a disk as it will be after the steps that are planned so far. Its sizes are in blocks. A disk outside
// the home node counts as draining.
type disk struct {
	table.Disk
	Condition
	domainName string
	domain     int    // the position in the planner's list of its domain's first disk
	used       int64  // by data, with the pending copies and without the surplus ones
	ideal      int64  // what used would be in an even pool
	isInstant  bool   // its pulls take no time, as in a rehearsal
	pulls      int    // pending copies
	pulling    uint64 // their data
	owes       uint64 // to copies that later plans will add

	relief      uint64 // that the conversions under way will free
	repaid      uint64 // that the conversions in owes will free
	workingRoom uint64 // that the widening of its largest segment takes
}

// stays reports whether the disk is to keep its copies.
func (d *disk) stays() bool { return !d.Gone && d.State != table.DiskDraining }

// takesCopies reports whether the disk may get new copies now.
func (d *disk) takesCopies() bool { return d.Working && d.stays() }

// excess is negative for a disk that has less than its ideal use.
func (d *disk) excess() int64 { return d.used - d.ideal }

func (d *disk) usedOfIdeal() float64 { return float64(d.used) / float64(d.ideal+1) }

// saturated reports whether the disk has enough pending copies to keep it busy.
func (d *disk) saturated() bool {
	if d.pulls < pullsMin || d.isInstant {
		return false
	}
	return d.pulls >= pullsMax || d.pulling >= pullBlocks
}

// accepts reports whether a copy of a shard, which takes the given blocks, may be added to the disk.
func (d *disk) accepts(s *table.Segment, shard slot.Shard, blocks uint64) bool {
	return d.takesCopies() && d.Free >= blocks && s.Find(d.ID, shard) < 0
}

// reserve counts the room of a new copy in a layout.
func (d *disk) reserve(l layout) {
	d.used += int64(l.shardBlocks())
	fromFree := min(d.Free, l.diskBlocks())
	d.Free -= fromFree
	d.Margin -= min(d.Margin, l.diskBlocks()-fromFree)
}

// countPull counts the work of a pending copy in a layout.
func (d *disk) countPull(l layout) {
	d.pulls++
	d.pulling += l.shardBlocks()
}

// domainSet is a set of the values of disk.domain.
type domainSet [table.DisksMax / 64]uint64

func (s *domainSet) add(domain int)      { s[domain/64] |= 1 << (domain % 64) }
func (s *domainSet) has(domain int) bool { return s[domain/64]>>(domain%64)&1 != 0 }
