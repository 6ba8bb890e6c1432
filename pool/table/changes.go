package table

import (
	"encoding/binary"
	"math"
	"slices"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// Change is a decision of the leader. The table checks its conditions when the entry is applied, because several
// proposals may be in flight. A Change is encoded as its kind and its fields, all uvarints and strings.
type Change interface {
	appendTo(b []byte) []byte
	apply(t *Table, e Entry) error
}

// Entry is the log entry that carries a Change.
type Entry struct {
	Index  uint64
	Writer uint64 // the live writer on whose behalf the leader acts, or 0
}

// The kinds of Change. They are stored: never renumber them.
const (
	changeSettings = iota + 1
	changeNode
	changeDisk
	changeCreate
	changeGrant
	changeFree
	changeClose
	changeAddCopy
	changeMissing
	changeRemoveCopy
	changeRemoveSegment
	changeDiscardUnlisted
	changeEndDiscard
	changeDiskState
	changeForget
	changeEndForget
	changeCluster
	changeResume
	changeCreateStriped
	changeAddShard
	changeAddLayout
	changeRemoveLayout
	changeWidening
	changeFreeRevived
	changeEndSwitch
)

// Encode returns the form of changes in a log entry. A CRC32C follows them; the command has the magic and the version.
func Encode(changes ...Change) (b []byte) {
	for _, c := range changes {
		b = c.appendTo(b)
	}
	return seal(b)
}

const sumBytes = 4

func seal(b []byte) []byte { return binary.LittleEndian.AppendUint32(b, crc.Checksum(b)) }

// Decode reverses Encode. It fails with KindInvalid.
func Decode(b []byte) (changes []Change, err error) {
	end := max(0, len(b)-sumBytes)
	r := &fields.Reader{Rest: b[:end], Bad: len(b) < sumBytes ||
		binary.LittleEndian.Uint32(b[end:]) != crc.Checksum(b[:end])}
	for r.More() {
		changes = append(changes, readChange(r))
	}
	if r.Bad {
		return nil, errors.New(errors.KindInvalid, "pool: malformed changes of the table")
	}
	return changes, nil
}

func readChange(r *fields.Reader) Change {
	switch r.Uint() {
	case changeSettings:
		return SetSettings(readSettings(r))
	case changeNode:
		return SetNode(readNode(r))
	case changeDisk:
		return SetDisk(readDisk(r))
	case changeCreate:
		return CreateSegment{Slots: readSlots(r), Disks: fields.List(r, CopiesMax, readDiskID)}
	case changeCreateStriped:
		c := CreateSegment{Width: readWidth(r), Slots: readSlots(r), Disks: fields.List(r, CopiesMax, readDiskID)}
		r.Bad = r.Bad || c.Width == 1
		return c
	case changeGrant:
		return GrantSlots{Number: r.Uint(), Segment: slot.SegmentID(r.Uint()), Count: readSlots(r)}
	case changeFree:
		return FreeSlots{Segment: slot.SegmentID(r.Uint()), Slots: readSet(r), Blocks: r.Uint()}
	case changeFreeRevived:
		c := FreeSlots{Segment: slot.SegmentID(r.Uint()), Slots: readSet(r), Blocks: r.Uint(), Revived: r.Uint()}
		r.Bad = r.Bad || c.Revived == 0
		return c
	case changeClose:
		return CloseSegment(r.Uint())
	case changeAddCopy:
		return AddCopy{Segment: slot.SegmentID(r.Uint()), Disk: readDiskID(r)}
	case changeAddShard:
		return AddCopy{Segment: slot.SegmentID(r.Uint()), Disk: readDiskID(r), Shard: shardFrom(r, r.Uint())}
	case changeAddLayout:
		return AddLayout{Segment: slot.SegmentID(r.Uint()), Width: readWidth(r), Disks: fields.List(r, CopiesMax, readDiskID)}
	case changeRemoveLayout:
		return RemoveLayout{Segment: slot.SegmentID(r.Uint()), Width: readWidth(r)}
	case changeWidening:
		return SetWidening{On: r.Bool(), For: readSettings(r)}
	case changeMissing:
		return SetMissing{readCopyName(r), readSet(r)}
	case changeRemoveCopy:
		return RemoveCopy(readCopyName(r))
	case changeRemoveSegment:
		return RemoveSegment(r.Uint())
	case changeDiscardUnlisted:
		return DiscardUnlisted(readCopyName(r))
	case changeEndDiscard:
		return EndDiscard(readCopyName(r))
	case changeDiskState:
		return SetDiskState{readDiskID(r), readDiskState(r), readDiskState(r)}
	case changeForget:
		return Forget{fields.List(r, DisksMax, readDiskID), r.String(textMax), r.Bool()}
	case changeEndForget:
		return EndForget(r.Uint())
	case changeCluster:
		return SetCluster{r.String(textMax), readTimeline(r)}
	case changeResume:
		return Resume{}
	case changeEndSwitch:
		return EndSwitch{}
	}
	r.Bad = true
	return nil
}

// Apply applies each change that is not refused, and returns the first refusal.
func (t *Table) Apply(e Entry, changes ...Change) (first error) {
	for _, c := range changes {
		if err := c.apply(t, e); first == nil {
			first = err
		}
	}
	return first
}

// SetSettings replaces the settings. A change of the home node begins a switch.
type SetSettings Settings

func (c SetSettings) appendTo(b []byte) []byte {
	return Settings(c).appendFields(append(b, changeSettings))
}

func (c SetSettings) apply(t *Table, _ Entry) error {
	if c.Copies < CopiesMin || c.Copies > CopiesMax {
		return errors.New(errors.KindInvalid, "the pool keeps %d to %d copies, not %d", CopiesMin, CopiesMax, c.Copies)
	}
	if c.Parity && Settings(c).Spare() > slot.ParityMax {
		return errors.New(errors.KindInvalid, "the pool's parity is at most %d", slot.ParityMax)
	}
	if c.Home != t.Home {
		t.HadHome = true
		t.Switching = len(t.Segments) > 0
	}
	t.Settings = Settings(c)
	t.Widening = t.Widening && c.Parity
	return nil
}

// SetNode adds or replaces a node.
type SetNode Node

func (c SetNode) appendTo(b []byte) []byte { return Node(c).appendFields(append(b, changeNode)) }

func (c SetNode) apply(t *Table, _ Entry) error {
	i, found := t.findNode(c.ID)
	if !found && len(t.Nodes) >= NodesMax {
		return errors.New(errors.KindNoMemory, "the pool has its limit of %d nodes", NodesMax)
	}
	t.Nodes = upsert(t.Nodes, i, found, Node(c))
	return nil
}

// SetDisk adds a disk, or updates all but its state.
type SetDisk Disk

func (c SetDisk) appendTo(b []byte) []byte { return Disk(c).appendFields(append(b, changeDisk)) }

func (c SetDisk) apply(t *Table, e Entry) error {
	if _, known := t.findNode(c.Node); !known {
		return errors.New(errors.KindNotExist, "the pool has no node %q", c.Node)
	}
	i, found := t.findDisk(c.ID)
	if !found && len(t.Disks) >= DisksMax {
		return errors.New(errors.KindNoMemory, "the pool has its limit of %d disks", DisksMax)
	}
	if slices.Contains(t.Forgotten, c.ID) {
		return errors.New(errors.KindAgain, "disk %v was forgotten", c.ID)
	}
	if found {
		c.State = t.Disks[i].State
		if t.Disks[i].Node != c.Node { // the new node may have another copy of a segment
			t.editOn(e, c.ID, func(s *Segment) { s.Closed = true })
		}
	}
	t.Disks = upsert(t.Disks, i, found, Disk(c))
	return nil
}

// CreateSegment adds an empty segment, whose id is NextSegment.
type CreateSegment struct {
	Slots int
	Width int           // 0 means 1
	Disks []slot.DiskID // by the index of their shard
}

// NextSegment returns the id that the next segment will have.
func (t *Table) NextSegment() slot.SegmentID {
	return slot.SegmentID(t.Timeline)<<32 | slot.SegmentID(t.Created+1)
}

func (c CreateSegment) appendTo(b []byte) []byte {
	if c.Width > 1 {
		b = fields.Append(b, changeCreateStriped, uint64(c.Width))
	} else {
		b = append(b, changeCreate)
	}
	return appendList(fields.Append(b, uint64(c.Slots)), c.Disks, appendDiskID)
}

func (c CreateSegment) apply(t *Table, e Entry) error {
	if len(t.Segments) >= SegmentsMax || t.Created == math.MaxUint32 {
		return errors.New(errors.KindNoSpace, "the pool has its limit of %d segments", SegmentsMax)
	}
	width := max(1, c.Width)
	s := Segment{ID: t.NextSegment(), Slots: c.Slots, Copies: t.newLayout(e, width, c.Disks)}
	if !t.Writable(&s) {
		return errors.New(errors.KindAgain, "a segment needs slots, and %d active disks that fail apart", width+1)
	}
	t.Created++
	t.put(e.Index, s)
	return nil
}

// Writable reports whether a segment may take a new grant. It then has one layout, with at least one spare shard.
func (t *Table) Writable(s *Segment) bool {
	if !s.Open() || len(s.Copies) == 0 {
		return false
	}
	takesWrites := func(c Copy) bool {
		d, known := t.Disk(c.Disk)
		return known && t.Uses(d) && c.Complete()
	}
	width := s.Copies[0].Shard.Width()
	return len(s.Copies) > width && len(t.Spread(s, width, takesWrites)) == len(s.Copies)
}

// GrantSlots gives up to Count slots to the entry's writer. It does nothing if the writer has a grant with that number.
type GrantSlots struct {
	Number  uint64
	Segment slot.SegmentID
	Count   int
}

func (c GrantSlots) appendTo(b []byte) []byte {
	return fields.Append(b, changeGrant, c.Number, uint64(c.Segment), uint64(c.Count))
}

func (c GrantSlots) apply(t *Table, e Entry) error {
	if _, done := t.Grant(e.Writer, c.Number); done {
		return nil
	}
	old := t.Segment(c.Segment)
	switch {
	case e.Writer == 0 || c.Count == 0:
		return errors.New(errors.KindInvalid, "a grant needs a writer and slots")
	case len(t.Grants) >= GrantsMax:
		return errors.New(errors.KindNoMemory, "the pool has its limit of %d grants", GrantsMax)
	case old == nil || !t.Writable(old):
		return errors.New(errors.KindAgain, "segment %v takes no writes", c.Segment)
	}
	s := *old
	s.Next = min(s.Slots, s.Next+c.Count)
	s.Granted = s.Granted.Union(slot.Range(old.Next, s.Next))
	t.Grants = append(t.Grants, Grant{e.Writer, c.Number, s.ID, old.Next, s.Next - old.Next})
	t.put(e.Index, s)
	return nil
}

// FreeSlots frees dropped slots to which no view points. They store Blocks blocks together.
type FreeSlots struct {
	Segment slot.SegmentID
	Slots   slot.Set
	Blocks  uint64
	// Revived is the segment's Revived in the table with which the collector began its reads. A later revival voids the
	// change, because this sequence would otherwise erase a snapshot's data:
	//
	//  1. The collector finds no pointer to a dropped slot in the live view, and lists the snapshots: only A.
	//  2. A restore from A revives the slot. A is removed, B is taken, and the slot is dropped again.
	//  3. The collector frees the slot, although B points to it.
	Revived uint64
}

// appendTo uses the released encoding until the segment's first revival.
func (c FreeSlots) appendTo(b []byte) []byte {
	kind, numbers := uint64(changeFree), []uint64{c.Blocks}
	if c.Revived != 0 {
		kind, numbers = changeFreeRevived, append(numbers, c.Revived)
	}
	return fields.Append(fields.AppendString(fields.Append(b, kind, uint64(c.Segment)), string(c.Slots)), numbers...)
}

func (c FreeSlots) apply(t *Table, e Entry) error {
	if err := t.mayDelete(0); err != nil {
		return err
	}
	old := t.Segment(c.Segment)
	if old == nil || c.Slots.Minus(old.Dropped) != "" {
		return errors.New(errors.KindAgain, "not all of those slots of segment %v are dropped", c.Segment)
	}
	if old.Revived > c.Revived {
		return errors.New(errors.KindAgain, "a slot of segment %v was revived after the views were read", c.Segment)
	}
	s := *old
	s.Dropped, s.Free = s.Dropped.Minus(c.Slots), s.Free.Union(c.Slots)
	s.DroppedBlocks = min(s.DroppedBlocks-min(s.DroppedBlocks, c.Blocks), uint64(s.Dropped.Count()*slot.PieceBlocks))
	s.Copies = slices.Clone(s.Copies)
	for i := range s.Copies {
		s.Copies[i].Missing = s.Copies[i].Missing.Minus(c.Slots)
	}
	t.put(e.Index, s)
	return nil
}
