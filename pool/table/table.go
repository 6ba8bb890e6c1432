// Package table is the pool's section of the replicated state: nodes, disks, segments and grants.
//
//	                                       ┌────revive────┐
//	                                       ▼              │
//	unused ──grant──► granted ──adopt──► live ──drop──► dropped ──free──► free
//	                     └─────────────── the grant ends ──────────────────┘
//
// The leader changes the table with Changes, and writers with the Events in their records. Like the rest of the state,
// the table reads no clock and no map in map order. A refusal changes nothing.
//
// A segment's copies of one width form a layout (layouts.go). A segment has several only while it is converted, or after
// a recovery.
//
// A Table is not safe for concurrent use. A Segment never changes, so a reader may keep one, or a Clone of the table.
package table

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"dfs/pool/slot"
)

// The limits of the table.
const (
	NodesMax    = 1024
	DisksMax    = 4096
	SegmentsMax = 1 << 18
	GrantsMax   = 1 << 16
	CopiesMin   = 2
	CopiesMax   = 8
	listedMax   = 4 * CopiesMax // copies of one segment, with the pending and the surplus ones
	textMax     = 4096
	discardsMax = 1 << 20
	clustersMax = 1024
)

// Settings are the operator's choices.
type Settings struct {
	Copies           int // one more than the failures that the data survives; 0 until the pool is enabled
	HealAfterSeconds uint64
	Parity           bool // segments may be wider than one data shard

	// Home is the only node whose disks take new shards, or "". With a home node, each disk is a failure domain.
	Home string
	// MirroredStore is the member whose store lies on a mirror, by its owner's word, or "".
	MirroredStore string
}

// Spare returns the number of shards that a layout should have beyond its data shards.
func (s Settings) Spare() int { return max(s.Copies, CopiesMin) - 1 }

// WidthMax returns the most data shards that a layout should have.
func (s Settings) WidthMax() int {
	if s.Parity {
		return slot.WidthMax
	}
	return 1
}

// Node is a node that has reported disks.
type Node struct {
	ID      string
	Address string
	Storage bool // it is no member of the Raft group
}

// DiskState is what the cluster has decided about a disk. Whether a disk replies is not replicated.
type DiskState uint8

// The states of a disk. They are stored: never renumber them.
const (
	DiskActive   DiskState = iota
	DiskDraining           // takes no new copies, and its copies move away
	DiskFilling            // active, and copies move to it until it has its part of the data
)

// Disk is a pool disk.
type Disk struct {
	ID     slot.DiskID
	Node   string
	Path   string
	Blocks uint64 // the size that the pool may use
	State  DiskState
}

// Copy is one file of a segment: a copy of one of its shards.
type Copy struct {
	Disk    slot.DiskID
	Shard   slot.Shard
	ID      slot.Stamp
	Pending bool     // its node is still pulling the slots
	Missing slot.Set // live or dropped slots that the copy lacks
}

// Complete reports whether the copy holds every live and dropped slot.
func (c Copy) Complete() bool { return !c.Pending && c.Missing == "" }

// Segment is a run of slots. A slot below Next that is in none of the sets is live.
type Segment struct {
	ID      slot.SegmentID
	Closed  bool // it takes no new grants
	Slots   int
	Next    int    // the first unused slot
	Changed uint64 // the log index of its last change
	Revived uint64 // the log index of its last revival, or 0; Segment.AppendTo leaves it out

	Granted, Dropped, Free    slot.Set
	LiveBlocks, DroppedBlocks uint64 // without the slots' heads

	Copies []Copy
}

// IsLive reports whether slot n is live.
func (s *Segment) IsLive(n int) bool {
	return n < s.Next && !s.Granted.Has(n) && !s.Dropped.Has(n) && !s.Free.Has(n)
}

// Held returns the live and the dropped slots, which every complete copy holds.
func (s *Segment) Held() slot.Set { return slot.Range(0, s.Next).Minus(s.Granted).Minus(s.Free) }

// SealedBlocks returns what one shard of a layout takes on its disk, with the heads, if the segment's grants end now.
// That is exact for whole copies. For shards it is an upper bound, unless the slots' blocks are scattered.
func (s *Segment) SealedBlocks(width int) uint64 {
	slots, k := uint64(s.Next-s.Free.Count()-s.Granted.Count()), uint64(width)
	rows := (s.LiveBlocks + s.DroppedBlocks + slots*(k-1)) / k
	if width > 1 {
		rows = min(rows, slots*uint64(slot.SlotBlocks(width)-1))
	}
	return slots + rows
}

// GrantedBlocks returns what the granted slots may add to SealedBlocks.
func (s *Segment) GrantedBlocks(width int) uint64 {
	return uint64(s.Granted.Count() * slot.SlotBlocks(width))
}

// DiskBlocks returns the sum of SealedBlocks and GrantedBlocks.
func (s *Segment) DiskBlocks(width int) uint64 { return s.SealedBlocks(width) + s.GrantedBlocks(width) }

// Open reports whether the segment has slots left to grant.
func (s *Segment) Open() bool { return !s.Closed && s.Next < s.Slots }

// CopyOn returns the position in Copies of the first copy on a disk, or -1.
func (s *Segment) CopyOn(disk slot.DiskID) int {
	return slices.IndexFunc(s.Copies, func(c Copy) bool { return c.Disk == disk })
}

// Find returns the position in Copies of a disk's copy of a shard, or -1.
func (s *Segment) Find(disk slot.DiskID, shard slot.Shard) int {
	return slices.IndexFunc(s.Copies, func(c Copy) bool { return c.Disk == disk && c.Shard == shard })
}

// NameOf returns the name of one of the segment's copies.
func (s *Segment) NameOf(c Copy) CopyName {
	return CopyName{Disk: c.Disk, Segment: s.ID, Shard: c.Shard, ID: c.ID}
}

// CopyName names a copy, which the table need not list.
type CopyName struct {
	Disk    slot.DiskID
	Segment slot.SegmentID
	Shard   slot.Shard
	ID      slot.Stamp
}

// Grant is a run of slots that one writer may adopt.
type Grant struct {
	Writer, Number uint64
	Segment        slot.SegmentID
	First, Count   int
}

// Table is the pool's state. The zero Table is empty. Only its methods change the fields.
type Table struct {
	Settings
	Timeline  slot.Timeline
	Created   uint32   // segments of this timeline
	Zeros     uint64   // blocks that fallocate has allocated
	Recovered bool     // nothing is freed or discarded until Resume
	Widening  bool     // segments are converted to wider layouts, until none is left that fits one
	Switching bool     // the home node has changed, and some segments may be misplaced
	HadHome   bool     // now or earlier; see RemoveLayout
	Clusters  []string // the ids that the cluster has had, oldest first

	Nodes    []Node     // by ID
	Disks    []Disk     // by ID
	Segments []*Segment // by ID
	Grants   []Grant    // oldest first

	Discards  []CopyName    // orders to delete, by disk, segment and shard
	Forgotten []slot.DiskID // whose nodes have not learnt that yet, oldest first

	// The rest is derived from the segments.
	LiveBlocks, DroppedBlocks uint64
	DiskBlocks                map[slot.DiskID]uint64 // the sum of Segment.DiskBlocks
	DiskChanged               map[slot.DiskID]uint64 // no segment on the disk has changed after this index
	OpenSegments              []slot.SegmentID       // ascending
	Revived                   uint64                 // no slot was revived after this index
}

// Clone returns a table that later changes of t do not affect.
func (t *Table) Clone() *Table {
	c := *t
	c.Nodes, c.Disks, c.Grants = slices.Clone(t.Nodes), slices.Clone(t.Disks), slices.Clone(t.Grants)
	c.Segments, c.DiskBlocks = slices.Clone(t.Segments), maps.Clone(t.DiskBlocks)
	c.Clusters, c.Discards, c.Forgotten = slices.Clone(t.Clusters), slices.Clone(t.Discards), slices.Clone(t.Forgotten)
	c.DiskChanged, c.OpenSegments = maps.Clone(t.DiskChanged), slices.Clone(t.OpenSegments)
	return &c
}

// Segment returns a segment, or nil.
func (t *Table) Segment(id slot.SegmentID) *Segment {
	if i, ok := t.findSegment(id); ok {
		return t.Segments[i]
	}
	return nil
}

// SegmentsAfter returns the part of Segments with higher ids.
func (t *Table) SegmentsAfter(id slot.SegmentID) []*Segment {
	i, found := t.findSegment(id)
	if found {
		i++
	}
	return t.Segments[i:]
}

// Disk returns a disk.
func (t *Table) Disk(id slot.DiskID) (Disk, bool) {
	if i, ok := t.findDisk(id); ok {
		return t.Disks[i], true
	}
	return Disk{}, false
}

// Node returns a node.
func (t *Table) Node(id string) (Node, bool) {
	if i, ok := t.findNode(id); ok {
		return t.Nodes[i], true
	}
	return Node{}, false
}

// Grant returns a writer's grant that has not ended.
func (t *Table) Grant(writer, number uint64) (Grant, bool) {
	if i := slices.IndexFunc(t.Grants, func(g Grant) bool { return g.Writer == writer && g.Number == number }); i >= 0 {
		return t.Grants[i], true
	}
	return Grant{}, false
}

func (t *Table) findSegment(id slot.SegmentID) (int, bool) {
	return slices.BinarySearchFunc(t.Segments, id,
		func(s *Segment, id slot.SegmentID) int { return cmp.Compare(s.ID, id) })
}

// findDisk runs for each copy of each segment in a plan. slices.BinarySearchFunc would copy every Disk that it compares.
func (t *Table) findDisk(id slot.DiskID) (int, bool) {
	i := sort.Search(len(t.Disks), func(i int) bool { return t.Disks[i].ID >= id })
	return i, i < len(t.Disks) && t.Disks[i].ID == id
}

func (t *Table) findNode(id string) (int, bool) {
	return slices.BinarySearchFunc(t.Nodes, id, func(n Node, id string) int { return cmp.Compare(n.ID, id) })
}

// put stores a new version of a segment.
func (t *Table) put(index uint64, s Segment) {
	s.Changed = index
	i, found := t.findSegment(s.ID)
	if found {
		t.count(t.Segments[i], -1)
	}
	t.Segments = upsert(t.Segments, i, found, &s)
	t.count(&s, 1)
}

// count adds a segment to the derived fields, or subtracts it if sign is -1.
func (t *Table) count(s *Segment, sign int) {
	if t.DiskBlocks == nil {
		t.DiskBlocks, t.DiskChanged = map[slot.DiskID]uint64{}, map[slot.DiskID]uint64{}
	}
	if i, found := slices.BinarySearch(t.OpenSegments, s.ID); found {
		t.OpenSegments = slices.Delete(t.OpenSegments, i, i+1)
	} else if s.Open() {
		t.OpenSegments = slices.Insert(t.OpenSegments, i, s.ID)
	}
	t.Revived = max(t.Revived, s.Revived)
	t.LiveBlocks += uint64(sign) * s.LiveBlocks
	t.DroppedBlocks += uint64(sign) * s.DroppedBlocks
	var blocks [slot.WidthMax + 1]uint64
	for width := range s.Widths() {
		blocks[width] = uint64(sign) * s.DiskBlocks(width)
	}
	for _, c := range s.Copies {
		t.DiskChanged[c.Disk] = max(t.DiskChanged[c.Disk], s.Changed)
		t.DiskBlocks[c.Disk] += blocks[c.Shard.Width()]
		if t.DiskBlocks[c.Disk] == 0 {
			delete(t.DiskBlocks, c.Disk)
		}
	}
}

func upsert[T any](list []T, at int, found bool, v T) []T {
	if !found {
		return slices.Insert(list, at, v)
	}
	list[at] = v
	return list
}
