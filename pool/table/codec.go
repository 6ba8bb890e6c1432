package table

import (
	"math"
	"slices"
	"strings"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// Values of the encoding.
const (
	flagRecovered, flagWidening, flagRevivals = 1, 2, 4
	flagHadHome, flagSwitching                = 8, 16

	segmentFormat = 1
	withParity    = 16
	withNames     = 32
	shardShift    = 32

	copyPending, copyEmpty = 1, 2
)

// AppendTo appends the encoded table. The state around it has the magic, the version and the checksum. Numbers are
// uvarints, and each list, string and set begins with its length.
//
//	copies, heal-after, timeline, created, zeros, flags (1 recovered, 2 widening)
//	clusters  id
//	forgotten disk
//	discards  disk, segment, timeline, index
//	nodes     id, address, storage
//	disks     id, node, path, blocks, state
//	segments  id, 1, closed, slots, next, changed, live blocks, dropped blocks, granted, dropped, free,
//	          copies: disk, timeline, index, pending, missing
//	grants    writer, number, segment, first, count
//
// Parity uses only values that a table without parity never has, and that a release without parity refuses:
//
//	copies      plus 16 with parity
//	timeline  of a copy or a discard: plus 2³² times the code of its shard
//	pending     2 for a shard that lacks all held slots; missing is then empty
//
// So do revivals. They are no part of a segment's encoding, because released storage nodes and backups read that:
//
//	flags       plus 4 if a segment has had a revival
//	revivals    after the grants, and only with that flag: segment, log index
//
// So does a home node:
//
//	copies      plus 32 if two names follow heal-after: the home node, and the member with a mirrored store
//	flags       plus 8 if the pool has had a home node, and 16 during a switch
func (t *Table) AppendTo(b []byte) []byte {
	revivals := t.revivals()
	b = slices.Grow(b, t.sizeHint())
	b = fields.Append(t.appendFields(b), uint64(t.Timeline), uint64(t.Created), t.Zeros,
		fields.Bit(t.Recovered)*flagRecovered|fields.Bit(t.Widening)*flagWidening|
			fields.Bit(len(revivals) > 0)*flagRevivals|
			fields.Bit(t.HadHome)*flagHadHome|fields.Bit(t.Switching)*flagSwitching)
	b = appendList(b, t.Clusters, func(id string, b []byte) []byte { return fields.AppendString(b, id) })
	b = appendList(b, t.Forgotten, appendDiskID)
	b = appendList(b, t.Discards, CopyName.appendFields)
	b = appendList(b, t.Nodes, Node.appendFields)
	b = appendList(b, t.Disks, Disk.appendFields)
	b = appendList(b, t.Segments, (*Segment).AppendTo)
	b = appendList(b, t.Grants, Grant.appendFields)
	if len(revivals) == 0 {
		return b
	}
	return appendList(b, revivals, revival.appendFields)
}

// revival is the Revived of one segment.
type revival struct {
	segment slot.SegmentID
	index   uint64
}

func (t *Table) revivals() (list []revival) {
	for _, s := range t.Segments {
		if s.Revived != 0 {
			list = append(list, revival{s.ID, s.Revived})
		}
	}
	return list
}

func (v revival) appendFields(b []byte) []byte { return fields.Append(b, uint64(v.segment), v.index) }

// readRevivals completes the segments, which nobody else has seen yet.
func (t *Table) readRevivals(r *fields.Reader) {
	list := fields.List(r, SegmentsMax, func(r *fields.Reader) revival {
		return revival{slot.SegmentID(r.Uint()), r.Uint()}
	})
	for _, v := range list {
		if s := t.Segment(v.segment); s != nil && v.index <= s.Changed {
			s.Revived = v.index
		}
	}
	r.Bad = r.Bad || len(list) == 0 || !slices.Equal(list, t.revivals())
}

// sizeHint estimates the encoded size from above. Growing a large buffer in steps would take several times the memory.
func (t *Table) sizeHint() int {
	size := 256*(len(t.Nodes)+len(t.Disks)) + 32*(len(t.Discards)+len(t.Grants))
	for _, s := range t.Segments {
		size += 56 + len(s.Granted) + len(s.Dropped) + len(s.Free) + 24*len(s.Copies)
	}
	return size
}

// Read decodes a table. Damage and a broken invariant set r.Bad.
func Read(r *fields.Reader) *Table {
	t := &Table{Settings: readSettings(r), Timeline: readTimeline(r), Created: uint32(r.UpTo(math.MaxUint32))}
	t.Zeros = r.UpTo(zerosMax)
	flags := r.UpTo(flagRecovered | flagWidening | flagRevivals | flagHadHome | flagSwitching)
	t.Recovered, t.Widening = flags&flagRecovered != 0, flags&flagWidening != 0
	t.HadHome, t.Switching = flags&flagHadHome != 0, flags&flagSwitching != 0
	t.Clusters = fields.List(r, clustersMax, func(r *fields.Reader) string { return r.String(textMax) })
	t.Forgotten = fields.List(r, DisksMax, readDiskID)
	t.Discards = fields.List(r, discardsMax, readCopyName)
	t.Nodes = fields.List(r, NodesMax, readNode)
	t.Disks = fields.List(r, DisksMax, readDisk)
	t.Segments = fields.List(r, SegmentsMax, ReadSegment)
	t.Grants = fields.List(r, GrantsMax, readGrant)
	if flags&flagRevivals != 0 {
		t.readRevivals(r)
	}
	for _, s := range t.Segments {
		t.count(s, 1)
	}
	r.Bad = r.Bad || !t.valid()
	return t
}

// valid checks that the lists are in order, that each copy is on a disk, and that each grant lies in a segment.
func (t *Table) valid() bool {
	for id := range t.DiskChanged {
		if _, known := t.Disk(id); !known {
			return false
		}
	}
	for _, g := range t.Grants {
		if s := t.Segment(g.Segment); s == nil || g.First+g.Count > s.Next {
			return false
		}
	}
	return ascending(t.Nodes, func(a, b Node) bool { return a.ID < b.ID }) &&
		ascending(t.Discards, func(a, b CopyName) bool { return a.compare(b) < 0 }) &&
		ascending(t.Disks, func(a, b Disk) bool { return a.ID < b.ID }) &&
		ascending(t.Segments, func(a, b *Segment) bool { return a.ID < b.ID })
}

func ascending[T any](list []T, less func(a, b T) bool) bool {
	for i := 1; i < len(list); i++ {
		if !less(list[i-1], list[i]) {
			return false
		}
	}
	return true
}

func appendList[T any](b []byte, list []T, add func(T, []byte) []byte) []byte {
	b = fields.Append(b, uint64(len(list)))
	for _, v := range list {
		b = add(v, b)
	}
	return b
}

func readSlots(r *fields.Reader) int { return int(r.UpTo(slot.PerSegment)) }

func readTimeline(r *fields.Reader) slot.Timeline { return slot.Timeline(r.UpTo(math.MaxUint32)) }

func readSet(r *fields.Reader) slot.Set {
	s := r.String(slot.SetBytesMax)
	r.Bad = r.Bad || strings.HasSuffix(s, "\x00")
	return slot.Set(s)
}

func (s Settings) hasNames() bool { return s.Home != "" || s.MirroredStore != "" }

func (s Settings) appendFields(b []byte) []byte {
	code := uint64(s.Copies) + fields.Bit(s.Parity)*withParity + fields.Bit(s.hasNames())*withNames
	b = fields.Append(b, code, s.HealAfterSeconds)
	if s.hasNames() {
		b = fields.AppendString(fields.AppendString(b, s.Home), s.MirroredStore)
	}
	return b
}

func readSettings(r *fields.Reader) Settings {
	code := r.UpTo(withNames + withParity + CopiesMax)
	s := Settings{Copies: int(code % withParity), Parity: code&withParity != 0, HealAfterSeconds: r.Uint()}
	if code&withNames != 0 {
		s.Home, s.MirroredStore = r.String(textMax), r.String(textMax)
		r.Bad = r.Bad || !s.hasNames()
	}
	hasTooMuchParity := s.Parity && s.Spare() > slot.ParityMax
	r.Bad = r.Bad || s.Copies > CopiesMax || hasTooMuchParity
	return s
}

func readWidth(r *fields.Reader) int {
	width := int(r.UpTo(slot.WidthMax))
	r.Bad = r.Bad || width == 0
	return width
}

func shardFrom(r *fields.Reader, code uint64) slot.Shard {
	shard, valid := slot.ShardFrom(code)
	r.Bad = r.Bad || !valid
	return shard
}

func appendCopyID(b []byte, shard slot.Shard, id slot.Stamp) []byte {
	return fields.Append(b, shard.Code()<<shardShift|uint64(id.Timeline), id.Index)
}

func readCopyID(r *fields.Reader) (slot.Shard, slot.Stamp) {
	both := r.Uint()
	return shardFrom(r, both>>shardShift), slot.Stamp{Timeline: slot.Timeline(both), Index: r.Uint()}
}

func (n Node) appendFields(b []byte) []byte {
	return fields.Append(fields.AppendString(fields.AppendString(b, n.ID), n.Address), fields.Bit(n.Storage))
}

func readNode(r *fields.Reader) Node { return Node{r.String(textMax), r.String(textMax), r.Bool()} }

func (d Disk) appendFields(b []byte) []byte {
	b = fields.AppendString(fields.AppendString(fields.Append(b, uint64(d.ID)), d.Node), d.Path)
	return fields.Append(b, d.Blocks, uint64(d.State))
}

func readDisk(r *fields.Reader) Disk {
	return Disk{slot.DiskID(r.Uint()), r.String(textMax), r.String(textMax), r.Uint(), readDiskState(r)}
}

// AppendTo appends the encoded segment. The leader sends segments to nodes and readers in this form too.
func (s *Segment) AppendTo(b []byte) []byte {
	b = fields.Append(b, uint64(s.ID), segmentFormat, fields.Bit(s.Closed), uint64(s.Slots), uint64(s.Next), s.Changed,
		s.LiveBlocks, s.DroppedBlocks)
	for _, set := range [...]slot.Set{s.Granted, s.Dropped, s.Free} {
		b = fields.AppendString(b, string(set))
	}
	return appendList(b, s.Copies, s.appendCopy)
}

// ReadSegment decodes a segment. Damage sets r.Bad.
func ReadSegment(r *fields.Reader) *Segment {
	id, format := slot.SegmentID(r.Uint()), r.Uint()
	s := &Segment{ID: id, Closed: r.Bool(),
		Slots: readSlots(r), Next: readSlots(r), Changed: r.Uint(), LiveBlocks: r.Uint(), DroppedBlocks: r.Uint(),
		Granted: readSet(r), Dropped: readSet(r), Free: readSet(r)}
	s.Copies = fields.List(r, listedMax, s.readCopy)
	r.Bad = r.Bad || format != segmentFormat || s.Next > s.Slots ||
		max(s.Granted.End(), s.Dropped.End(), s.Free.End()) > s.Next ||
		s.Granted.Intersect(s.Dropped) != "" || s.Granted.Union(s.Dropped).Intersect(s.Free) != ""
	return s
}

// appendCopy has a short form for an empty shard, because one emptied disk may have a shard of every segment.
func (s *Segment) appendCopy(c Copy, b []byte) []byte {
	state := fields.Bit(c.Pending) * copyPending
	if s.isEmptyShard(c) {
		state, c.Missing = copyEmpty, ""
	}
	b = appendCopyID(fields.Append(b, uint64(c.Disk)), c.Shard, c.ID)
	return fields.AppendString(fields.Append(b, state), string(c.Missing))
}

func (s *Segment) readCopy(r *fields.Reader) Copy {
	c := Copy{Disk: readDiskID(r)}
	c.Shard, c.ID = readCopyID(r)
	state := r.UpTo(copyEmpty)
	c.Pending = state == copyPending
	c.Missing = readSet(r)
	if state == copyEmpty {
		r.Bad = r.Bad || c.Missing != ""
		c.Missing = s.Held()
	}
	r.Bad = r.Bad || s.isEmptyShard(c) != (state == copyEmpty)
	return c
}

func (s *Segment) isEmptyShard(c Copy) bool {
	return c.Shard != slot.Whole && !c.Pending && c.Missing != "" && c.Missing == s.Held()
}

func (g Grant) appendFields(b []byte) []byte {
	return fields.Append(b, g.Writer, g.Number, uint64(g.Segment), uint64(g.First), uint64(g.Count))
}

func readGrant(r *fields.Reader) Grant {
	return Grant{r.Uint(), r.Uint(), slot.SegmentID(r.Uint()), readSlots(r), readSlots(r)}
}

func appendDiskID(id slot.DiskID, b []byte) []byte { return fields.Append(b, uint64(id)) }

func readDiskID(r *fields.Reader) slot.DiskID { return slot.DiskID(r.Uint()) }

func readDiskState(r *fields.Reader) DiskState { return DiskState(r.UpTo(uint64(DiskFilling))) }

func (n CopyName) appendFields(b []byte) []byte {
	return appendCopyID(fields.Append(b, uint64(n.Disk), uint64(n.Segment)), n.Shard, n.ID)
}

func readCopyName(r *fields.Reader) CopyName {
	n := CopyName{Disk: readDiskID(r), Segment: slot.SegmentID(r.Uint())}
	n.Shard, n.ID = readCopyID(r)
	return n
}
