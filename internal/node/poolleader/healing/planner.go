package healing

import (
	"slices"

	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

// The bounds of one plan. Later plans do the rest.
const (
	changesMax  = 1024    // after which a plan starts no more work
	searchesMax = 1 << 22 // pairs of a segment and a disk that a plan examines for a new copy
)

// planner is the state of one call of Next or Shortfall. It never changes the table.
type planner struct {
	Plan
	table    *table.Table
	disks    map[slot.DiskID]*disk
	list     []*disk // by ID, so that ties are broken alike in every plan
	searches int
	stranded bool // uneven disks waste much of the free space
}

func newPlanner(t *table.Table, conditions map[slot.DiskID]Condition) *planner {
	plan := Plan{Recall: map[slot.SegmentID]bool{}, Owed: map[slot.DiskID]uint64{}}
	p := &planner{Plan: plan, table: t, disks: map[slot.DiskID]*disk{}}
	for _, listed := range t.Disks {
		d := &disk{Disk: listed, Condition: conditions[listed.ID]}
		p.disks[d.ID] = d
		p.list = append(p.list, d)
	}
	var data uint64
	for _, s := range t.Segments {
		data += dataBlocks(s)
		for _, c := range s.Copies {
			d := p.disks[c.Disk]
			d.used += int64(dataBlocks(s))
			if c.Pending {
				p.Pulling = true
				d.countPull(s)
			}
		}
	}
	p.setShares(data)
	return p
}

func (p *planner) maySearch() bool { return p.searches < searchesMax }

// isGood reports whether a copy can supply every slot now.
func (p *planner) isGood(c table.Copy) bool { return c.Complete() && p.disks[c.Disk].Working }

// stays reports whether the segment can count on a copy in the long run. A node fetches missing slots by itself.
func (p *planner) stays(c table.Copy) bool {
	d := p.disks[c.Disk]
	canComplete := d.Working && !d.Overbooked
	return d.stays() && (c.Complete() || canComplete)
}

// appendNodes appends the different nodes of the counted copies.
func (p *planner) appendNodes(nodes []string, s *table.Segment, counts func(table.Copy) bool) []string {
	for _, c := range s.Copies {
		if node := p.disks[c.Disk].Node; counts(c) && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// countNodes returns the number of different nodes of the counted copies.
func (p *planner) countNodes(s *table.Segment, counts func(table.Copy) bool) int {
	return len(p.appendNodes(make([]string, 0, table.CopiesMax), s, counts))
}

// propose adds a change that needs a sealed segment. While writers have grants in the segment, it adds only the steps
// that seal the segment, and a later plan arrives at the change again.
func (p *planner) propose(s *table.Segment, change table.Change) {
	if len(p.Changes) >= changesMax {
		return
	}
	if s.Open() {
		p.Changes = append(p.Changes, table.CloseSegment(s.ID))
	}
	hasWriters := s.Granted != "" && !p.table.Sealed(s)
	if hasWriters {
		p.Recall[s.ID] = true
		return
	}
	p.Changes = append(p.Changes, change)
}

// addCopy plans a pending copy of s on d.
func (p *planner) addCopy(s *table.Segment, d *disk) {
	d.reserve(s)
	d.countPull(s)
	p.propose(s, table.AddCopy{Segment: s.ID, Disk: d.ID})
}

func (p *planner) setState(d *disk, to table.DiskState) {
	p.Changes = append(p.Changes, table.SetDiskState{Disk: d.ID, From: d.State, To: to})
	d.State = to
}
