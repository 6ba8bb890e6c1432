package healing

import (
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// The bounds of one plan. Later plans do the rest.
const (
	changesMax  = 1024    // after which a plan starts no more work
	searchesMax = 1 << 22 // pairs of a segment and a disk that a plan examines for a new copy
)

// planner is the state of one call of Next or Shortfall. It never changes the table.
type planner struct {
	Plan
	placement.Scheme
	table    *table.Table
	disks    map[slot.DiskID]*disk
	list     []*disk // by ID, so that ties are broken alike in every plan
	searches int

	recent  [256]*disk   // a cache of disks, by the low byte of their ids
	staying []table.Copy // memory for addAbsent

	listedDomains int  // with a disk that is not draining
	stranded      bool // uneven disks or narrow layouts waste much of the free space
	widens        bool // narrow layouts are due for conversion
	widened       bool // this plan has found one that will be widened

	narrowing    Narrowing
	awaitsDomain bool // some data has more shards than there are domains, and does not narrow yet
	isTooFull    bool // narrowing has reached its limit
	postponed    int  // narrowings that must wait for busy disks
}

func newPlanner(t *table.Table, conditions map[slot.DiskID]Condition) *planner {
	plan := Plan{Recall: map[slot.SegmentID]bool{}, Urgent: map[slot.SegmentID]bool{}}
	p := &planner{Plan: plan, Scheme: SchemeOf(t.Settings), table: t,
		disks: map[slot.DiskID]*disk{}, staying: make([]table.Copy, 0, 2*table.CopiesMax)}
	firstDisks := map[string]int{} // by domain
	for i, listed := range t.Disks {
		if t.IsOutside(listed) {
			listed.State = table.DiskDraining
		}
		name := t.DomainOf(listed)
		if _, found := firstDisks[name]; !found {
			firstDisks[name] = i
		}
		d := &disk{Disk: listed, Condition: conditions[listed.ID], domainName: name, domain: firstDisks[name]}
		p.disks[d.ID] = d
		p.list = append(p.list, d)
		p.awaitsSilentDisk = p.awaitsSilentDisk || d.stays() && !d.Working
	}
	p.listedDomains = p.countDomains(func(d *disk) bool { return d.State != table.DiskDraining })
	p.WorkingDomains = p.countDomains((*disk).takesCopies)
	var stored uint64
	for _, s := range t.Segments {
		stored += p.countCopies(s)
	}
	p.setIdealUse(stored)
	p.widens = t.Parity && (t.Widening || p.stranded)
	return p
}

// SchemeOf returns the layouts that the settings allow.
func SchemeOf(s table.Settings) placement.Scheme {
	return placement.Scheme{Spare: s.Spare(), WidthMax: s.WidthMax()}
}

func (p *planner) countDomains(counts func(*disk) bool) int {
	domains := map[string]bool{}
	for _, d := range p.list {
		if counts(d) {
			domains[d.domainName] = true
		}
	}
	return len(domains)
}

// countCopies adds a segment to its disks. It returns what the segment takes on all disks once it is settled.
func (p *planner) countCopies(s *table.Segment) (stored uint64) {
	l := layout{s, 1}
	for _, c := range s.Copies {
		l = layoutOf(s, c)
		d := p.diskOf(c)
		d.used += int64(l.shardBlocks())
		if c.Pending {
			p.Pulling = true
			d.countPull(l)
		}
		if l.width < p.Widest(p.WorkingDomains) {
			d.workingRoom = max(d.workingRoom, s.SealedBlocks(l.width+1))
		}
	}
	return l.shardBlocks() * uint64(p.shards(l))
}

// diskOf runs some fifty times for each short segment. With the map alone, that takes a quarter of a large plan's time.
func (p *planner) diskOf(c table.Copy) *disk {
	cached := &p.recent[uint8(c.Disk)]
	if *cached == nil || (*cached).ID != c.Disk {
		*cached = p.disks[c.Disk]
	}
	return *cached
}

func (p *planner) maySearch() bool { return p.searches < searchesMax }

// isGood reports whether a copy can supply every slot now.
func (p *planner) isGood(c table.Copy) bool { return c.Complete() && p.diskOf(c).Working }

// stays reports whether the segment can count on a copy in the long run. A node fetches missing slots by itself.
func (p *planner) stays(c table.Copy) bool {
	d := p.diskOf(c)
	canComplete := d.Working && !d.Overbooked
	isWanted := c.Shard.Index() < c.Shard.Width()+p.Spare // less parity drops the last shard, so reads need no decoding
	return d.stays() && isWanted && (c.Complete() || canComplete)
}

// leaves reports whether a copy's disk is gone or draining.
func (p *planner) leaves(c table.Copy) bool { return !p.diskOf(c).stays() }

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

// addCopy plans a pending copy of a shard on d.
func (p *planner) addCopy(l layout, shard slot.Shard, d *disk) {
	d.reserve(l)
	d.countPull(l)
	p.propose(l.Segment, table.AddCopy{Segment: l.ID, Disk: d.ID, Shard: shard})
}

func (p *planner) setState(d *disk, to table.DiskState) {
	p.Changes = append(p.Changes, table.SetDiskState{Disk: d.ID, From: d.State, To: to})
	d.State = to
}
