// Package healing plans the next steps that give each segment its copies. Healing, draining, rebalancing and a change
// of copies are one mechanism:
//
//  1. Close the segment, and recall its grants.
//  2. Add a pending copy. Its node pulls the slots and reports.
//  3. Remove a surplus copy, if enough complete copies are on disks that work.
//
// A plan is a pure function of the table and the disks' conditions, so a new leader continues where the old one
// stopped.
package healing

import (
	"cmp"
	"slices"

	"dfs/internal/base/fields"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

const (
	// A disk takes another pending copy while it has fewer than pullsMin, or fewer than pullsMax small ones.
	pullsMin, pullsMax = 2, 32
	pullBlocks         = 256 << 20 / slot.BlockSize

	changesMax  = 1024    // after which a plan starts no more work
	searchesMax = 1 << 22 // disks that a plan examines as targets
)

// Condition is what the leader knows about a disk beyond the table.
type Condition struct {
	Working    bool
	Readable   bool   // its node may still supply slots
	Checked    bool   // its node has compared it with the table since it returned
	Gone       bool   // it does not work, and the leader has stopped waiting
	Size, Free uint64 // in blocks; Free leaves out what grants and pending copies will take
	Owed       uint64 // from the last Plan
	Overbooked bool   // it has no room for the slots that its copies lack, or that are granted
}

// ForNewData returns the blocks that may be granted.
func (c Condition) ForNewData() uint64 { return c.Free - min(c.Free, c.Owed) }

// Plan is the next steps, and all the work that is left.
type Plan struct {
	Changes []table.Change
	Recall  map[slot.SegmentID]bool // segments whose grants are in the way
	Owed    map[slot.DiskID]uint64  // blocks for copies that later plans will add

	HealBlocks, RebalanceBlocks uint64
	BlockedBlocks               uint64 // the part of both for which no disk has room
	Unfinished                  int    // segments with too few or too many copies
	Pulling                     bool   // some copy is pending
}

type disk struct {
	table.Disk
	Condition
	used, share int64 // used leaves out surplus copies
	pulls       int
	pulling     uint64
	owes        uint64
}

func (d *disk) stays() bool   { return !d.Gone && d.State != table.DiskDraining }
func (d *disk) excess() int64 { return d.used - d.share }
func (d *disk) fill() float64 { return float64(d.used) / float64(d.share+1) }
func (d *disk) saturated() bool {
	return d.pulls >= pullsMax || d.pulls >= pullsMin && d.pulling >= pullBlocks
}

func (d *disk) accepts(s *table.Segment, blocks uint64) bool {
	return d.Working && d.stays() && d.Free >= blocks && s.CopyOn(d.ID) < 0
}

type planner struct {
	Plan
	table    *table.Table
	disks    map[slot.DiskID]*disk
	list     []*disk
	searches int
	stranded bool // uneven disks waste much of the free space
}

func newPlanner(t *table.Table, conditions map[slot.DiskID]Condition) *planner {
	plan := Plan{Recall: map[slot.SegmentID]bool{}, Owed: map[slot.DiskID]uint64{}}
	p := &planner{Plan: plan, table: t, disks: map[slot.DiskID]*disk{}}
	for _, d := range t.Disks {
		p.disks[d.ID] = &disk{Disk: d, Condition: conditions[d.ID]}
		p.list = append(p.list, p.disks[d.ID])
	}
	var data uint64
	for _, s := range t.Segments {
		blocks := dataBlocks(s)
		data += blocks
		for _, c := range s.Copies {
			d := p.disks[c.Disk]
			d.used += int64(blocks)
			if c.Pending {
				p.Pulling = true
				d.pulls, d.pulling = d.pulls+1, d.pulling+blocks
			}
		}
	}
	p.setShares(data)
	return p
}

func dataBlocks(s *table.Segment) uint64 { return s.LiveBlocks + s.DroppedBlocks }

// Next returns the plan for a table.
func Next(t *table.Table, conditions map[slot.DiskID]Condition) Plan {
	p := newPlanner(t, conditions)
	var short [table.CopiesMax + 1][]*table.Segment // by the number of good copies
	var settled []*table.Segment
	for _, s := range t.Segments {
		good := p.countNodes(s, func(c table.Copy) bool { return c.Complete() && p.disks[c.Disk].Working })
		staying := p.countNodes(s, p.stays)
		inOrder := good == t.Copies && staying == good && len(s.Copies) == good
		switch {
		case dataBlocks(s) == 0 && s.Granted == "" && s.Held() == "":
			// A used segment has summaries, which an empty pool should not keep.
			leftover := s.Next > 0 && t.LiveBlocks+t.DroppedBlocks == 0
			if !t.Recovered && (!inOrder || !s.Open() || leftover) {
				p.propose(s, table.RemoveSegment(s.ID))
			}
			continue
		case inOrder:
			settled = append(settled, s)
			continue
		case staying < t.Copies:
			short[min(good, t.Copies)] = append(short[min(good, t.Copies)], s)
		case len(s.Copies) > t.Copies:
			p.trim(s)
		}
		p.Unfinished++
		if good < t.Copies {
			p.HealBlocks += dataBlocks(s)
		} else {
			p.RebalanceBlocks += dataBlocks(s)
		}
	}
	for _, s := range slices.Concat(short[:]...) {
		p.heal(s)
	}
	if p.searches < searchesMax && !t.Recovered {
		p.rebalance(settled)
	}
	return p.Plan
}

// Shortfall returns the blocks for which the other disks have no room, if the given disks leave.
func Shortfall(t *table.Table, conditions map[slot.DiskID]Condition, leaving []slot.DiskID) (blocks uint64) {
	p := newPlanner(t, conditions)
	for _, d := range p.list {
		if slices.Contains(leaving, d.ID) {
			d.State = table.DiskDraining
		}
	}
	p.setShares(t.LiveBlocks + t.DroppedBlocks)
	for _, s := range t.Segments {
		nodes := p.nodes(nil, s, p.stays)
		for _, c := range s.Copies {
			if len(nodes) >= t.Copies || p.disks[c.Disk].State != table.DiskDraining {
				continue
			}
			d := p.target(s, nodes)
			if d == nil {
				blocks += dataBlocks(s)
				break
			}
			d.reserve(s)
			nodes = append(nodes, d.Node)
		}
	}
	return blocks
}

// stays reports whether a copy counts towards the segment's copies. A node repairs missing slots by itself.
func (p *planner) stays(c table.Copy) bool {
	d := p.disks[c.Disk]
	return d.stays() && (c.Complete() || d.Working && !d.Overbooked)
}

// nodes appends the different nodes of the counted copies.
func (p *planner) nodes(list []string, s *table.Segment, counts func(table.Copy) bool) []string {
	for _, c := range s.Copies {
		if node := p.disks[c.Disk].Node; counts(c) && !slices.Contains(list, node) {
			list = append(list, node)
		}
	}
	return list
}

func (p *planner) countNodes(s *table.Segment, counts func(table.Copy) bool) int {
	return len(p.nodes(make([]string, 0, table.CopiesMax), s, counts))
}

// propose adds a change that needs a sealed segment, or the steps that seal the segment.
func (p *planner) propose(s *table.Segment, change table.Change) {
	if len(p.Changes) >= changesMax {
		return
	}
	if s.Open() {
		p.Changes = append(p.Changes, table.CloseSegment(s.ID))
	}
	if s.Granted == "" || p.table.Sealed(s) {
		p.Changes = append(p.Changes, change)
	} else {
		p.Recall[s.ID] = true
	}
}

func (p *planner) heal(s *table.Segment) {
	supplies := func(c table.Copy) bool { return p.disks[c.Disk].Readable }
	if p.searches >= searchesMax || s.Granted == "" && !slices.ContainsFunc(s.Copies, supplies) {
		return
	}
	nodes := p.nodes(nil, s, p.stays)
	if d := p.target(s, nodes); d == nil {
		p.BlockedBlocks += dataBlocks(s)
	} else if !d.saturated() {
		d.reserve(s)
		p.pull(s, d)
		nodes = append(nodes, d.Node)
	}
	p.owe(s, nodes)
}

// target returns the best disk for another copy, outside the given nodes, or nil.
func (p *planner) target(s *table.Segment, nodes []string) (best *disk) {
	p.searches += len(p.list)
	blocks := sealedBlocks(s)
	// A disk that has its share waits for the others, or a new disk would later take the same data again.
	rank := func(d *disk) uint64 { return 2*fields.Bit(d.excess() > d.share/4) + fields.Bit(d.saturated()) }
	for _, d := range p.list {
		if d.accepts(s, blocks) && !slices.Contains(nodes, d.Node) &&
			(best == nil || cmp.Or(cmp.Compare(rank(d), rank(best)), cmp.Compare(d.pulling, best.pulling),
				cmp.Compare(d.fill(), best.fill())) < 0) {
			best = d
		}
	}
	return best
}

// sealedBlocks returns what a copy takes on a disk if the segment's grants end now.
func sealedBlocks(s *table.Segment) uint64 {
	return s.DiskBlocks() - uint64(s.Granted.Count()*slot.Blocks)
}

func (d *disk) reserve(s *table.Segment) {
	d.used += int64(dataBlocks(s))
	d.Free -= sealedBlocks(s)
}

func (p *planner) pull(s *table.Segment, d *disk) {
	d.pulls, d.pulling = d.pulls+1, d.pulling+dataBlocks(s)
	p.propose(s, table.AddCopy{Segment: s.ID, Disk: d.ID})
}

// trim removes the least useful copy of a segment, once the other copies are complete.
func (p *planner) trim(s *table.Segment) {
	staying := p.countNodes(s, p.stays)
	rank := func(c table.Copy) int {
		isOther := func(other table.Copy) bool { return other.Disk != c.Disk && p.stays(other) }
		noOlder := func(other table.Copy) bool { return isOther(other) && other.ID.Compare(c.ID) >= 0 }
		needed := p.countNodes(s, isOther) < min(staying, p.table.Copies)
		return slices.Index([]bool{
			!p.stays(c),
			!needed && (!p.disks[c.Disk].Working || c.Missing != ""),
			!needed && slices.ContainsFunc(s.Copies, noOlder), // removing the newest copy would undo a move
			!needed,
			true,
		}, true)
	}
	c := slices.MinFunc(s.Copies, func(a, b table.Copy) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(p.disks[b.Disk].excess(), p.disks[a.Disk].excess()))
	})
	d := p.disks[c.Disk]
	d.used -= int64(dataBlocks(s))
	reliable := func(c table.Copy) bool { return p.stays(c) && p.disks[c.Disk].Working && p.disks[c.Disk].Checked }
	if p.table.Recovered || !p.table.Surplus(s, c, reliable) {
		return
	}
	p.propose(s, table.RemoveCopy{Disk: c.Disk, Segment: s.ID, ID: c.ID})
	if d.Gone && d.State == table.DiskActive { // if it returns, it is like a new disk
		p.setState(d, table.DiskFilling)
	}
}

func (p *planner) setState(d *disk, to table.DiskState) {
	p.Changes = append(p.Changes, table.SetDiskState{Disk: d.ID, From: d.State, To: to})
	d.State = to
}
