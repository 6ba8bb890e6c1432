package table

import (
	"math"
	"slices"
	"strings"

	"dfs/internal/base/fields"
	"dfs/internal/pool/slot"
)

// AppendTo appends the encoded table. The state around it has the magic, the version and the checksum. Numbers are
// uvarints, and each list, string and set begins with its length.
//
//	copies, heal-after, generation, created, zeros, recovered
//	clusters  id
//	forgotten disk
//	discards  disk, segment, generation, index
//	nodes     id, address, storage
//	disks     id, node, path, blocks, state
//	segments  id, kind, closed, slots, next, changed, live blocks, dropped blocks, granted, dropped, free,
//	          copies: disk, generation, index, pending, missing
//	grants    writer, number, segment, first, count
func (t *Table) AppendTo(b []byte) []byte {
	b = slices.Grow(b, t.sizeHint())
	b = fields.Append(t.appendFields(b), uint64(t.Generation), uint64(t.Created), t.Zeros, fields.Bit(t.Recovered))
	b = appendList(b, t.Clusters, func(id string, b []byte) []byte { return fields.AppendString(b, id) })
	b = appendList(b, t.Forgotten, appendDiskID)
	b = appendList(b, t.Discards, CopyName.appendFields)
	b = appendList(b, t.Nodes, Node.appendFields)
	b = appendList(b, t.Disks, Disk.appendFields)
	b = appendList(b, t.Segments, (*Segment).AppendTo)
	return appendList(b, t.Grants, Grant.appendFields)
}

// sizeHint estimates the encoded size from above. Growing a large buffer in steps would take several times the memory.
func (t *Table) sizeHint() int {
	size := 256*(len(t.Nodes)+len(t.Disks)) + 32*(len(t.Discards)+len(t.Grants))
	for _, s := range t.Segments {
		size += 40 + len(s.Granted) + len(s.Dropped) + len(s.Free) + 24*len(s.Copies)
	}
	return size
}

// Read decodes a table. Damage and a broken invariant set r.Bad.
func Read(r *fields.Reader) *Table {
	t := &Table{Settings: readSettings(r), Generation: readGeneration(r), Created: uint32(r.UpTo(math.MaxUint32))}
	t.Zeros, t.Recovered = r.UpTo(zerosMax), r.Bool()
	t.Clusters = readList(r, clustersMax, func(r *fields.Reader) string { return r.String(textMax) })
	t.Forgotten = readList(r, DisksMax, readDiskID)
	t.Discards = readList(r, discardsMax, readCopyName)
	t.Nodes = readList(r, NodesMax, readNode)
	t.Disks = readList(r, DisksMax, readDisk)
	t.Segments = readList(r, SegmentsMax, ReadSegment)
	t.Grants = readList(r, GrantsMax, readGrant)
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

func readList[T any](r *fields.Reader, limit uint64, read func(*fields.Reader) T) (list []T) {
	for n := r.Count(limit); n > 0 && !r.Bad; n-- {
		list = append(list, read(r))
	}
	return list
}

func readSlots(r *fields.Reader) int { return int(r.UpTo(slot.PerSegment)) }

func readGeneration(r *fields.Reader) slot.Generation { return slot.Generation(r.UpTo(math.MaxUint32)) }

func readSet(r *fields.Reader) slot.Set {
	s := r.String(slot.SetBytesMax)
	r.Bad = r.Bad || strings.HasSuffix(s, "\x00")
	return slot.Set(s)
}

func (s Settings) appendFields(b []byte) []byte {
	return fields.Append(b, uint64(s.Copies), s.HealAfterSeconds)
}

func readSettings(r *fields.Reader) Settings { return Settings{int(r.UpTo(CopiesMax)), r.Uint()} }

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
	b = fields.Append(b, uint64(s.ID), uint64(s.Kind), fields.Bit(s.Closed), uint64(s.Slots), uint64(s.Next), s.Changed,
		s.LiveBlocks, s.DroppedBlocks)
	for _, set := range [...]slot.Set{s.Granted, s.Dropped, s.Free} {
		b = fields.AppendString(b, string(set))
	}
	return appendList(b, s.Copies, Copy.appendFields)
}

// ReadSegment decodes a segment. Damage sets r.Bad.
func ReadSegment(r *fields.Reader) *Segment {
	s := &Segment{ID: slot.SegmentID(r.Uint()), Kind: SegmentKind(r.UpTo(math.MaxUint8)), Closed: r.Bool(),
		Slots: readSlots(r), Next: readSlots(r), Changed: r.Uint(), LiveBlocks: r.Uint(), DroppedBlocks: r.Uint(),
		Granted: readSet(r), Dropped: readSet(r), Free: readSet(r), Copies: readList(r, listedMax, readCopy)}
	r.Bad = r.Bad || s.Kind != Replicated || s.Next > s.Slots ||
		max(s.Granted.End(), s.Dropped.End(), s.Free.End()) > s.Next ||
		s.Granted.Intersect(s.Dropped) != "" || s.Granted.Union(s.Dropped).Intersect(s.Free) != ""
	return s
}

func (c Copy) appendFields(b []byte) []byte {
	b = fields.Append(b, uint64(c.Disk), uint64(c.ID.Generation), c.ID.Index, fields.Bit(c.Pending))
	return fields.AppendString(b, string(c.Missing))
}

func readCopy(r *fields.Reader) Copy {
	return Copy{slot.DiskID(r.Uint()), slot.Stamp{Generation: readGeneration(r), Index: r.Uint()}, r.Bool(), readSet(r)}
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
	return fields.Append(b, uint64(n.Disk), uint64(n.Segment), uint64(n.ID.Generation), n.ID.Index)
}

func readCopyName(r *fields.Reader) CopyName {
	return CopyName{readDiskID(r), slot.SegmentID(r.Uint()), slot.Stamp{Generation: readGeneration(r), Index: r.Uint()}}
}
