package table

import (
	"cmp"
	"math"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// edit stores a version of a segment that change has changed.
func (t *Table) edit(e Entry, old *Segment, change func(*Segment)) {
	s := *old
	s.Copies = slices.Clone(s.Copies)
	change(&s)
	t.put(e.Index, s)
}

// Sealed reports whether no writer can adopt a slot of the segment any more.
func (t *Table) Sealed(s *Segment) bool {
	return !s.Open() && (s.Granted == "" || s.ID.Timeline() < t.Timeline)
}

func (t *Table) sealedSegment(id slot.SegmentID) (*Segment, error) {
	if s := t.Segment(id); s != nil && t.Sealed(s) {
		return s, nil
	}
	return nil, errors.New(errors.KindAgain, "segment %v is gone, or still takes writes", id)
}

// Listed returns the segment of a copy and the copy's position, or nil.
func (t *Table) Listed(n CopyName) (*Segment, int) {
	if s := t.Segment(n.Segment); s != nil {
		if i := s.Find(n.Disk, n.Shard); i >= 0 && s.Copies[i].ID == n.ID {
			return s, i
		}
	}
	return nil, 0
}

// CloseSegment stops new grants in a segment, for good.
type CloseSegment slot.SegmentID

func (c CloseSegment) appendTo(b []byte) []byte { return fields.Append(b, changeClose, uint64(c)) }

func (c CloseSegment) apply(t *Table, e Entry) error {
	if s := t.Segment(slot.SegmentID(c)); s != nil && !s.Closed {
		t.edit(e, s, func(s *Segment) { s.Closed = true })
	}
	return nil
}

// AddCopy lists a pending copy of a sealed segment. It cancels an order to discard an older copy of that shard on that
// disk.
type AddCopy struct {
	Segment slot.SegmentID
	Disk    slot.DiskID
	Shard   slot.Shard
}

func (c AddCopy) appendTo(b []byte) []byte {
	if c.Shard != slot.Whole {
		return fields.Append(b, changeAddShard, uint64(c.Segment), uint64(c.Disk), c.Shard.Code())
	}
	return fields.Append(b, changeAddCopy, uint64(c.Segment), uint64(c.Disk))
}

func (c AddCopy) apply(t *Table, e Entry) error {
	s, err := t.sealedSegment(c.Segment)
	if err != nil {
		return err
	}
	if _, known := t.Disk(c.Disk); !known || s.Find(c.Disk, c.Shard) >= 0 || len(s.Copies) >= listedMax {
		return errors.New(errors.KindAgain, "disk %v cannot take a copy of segment %v", c.Disk, c.Segment)
	}
	t.addPending(e, s, Copy{Disk: c.Disk, Shard: c.Shard, ID: slot.Stamp{Timeline: t.Timeline, Index: e.Index}})
	return nil
}

func (t *Table) addPending(e Entry, s *Segment, copies ...Copy) {
	t.edit(e, s, func(s *Segment) {
		for _, c := range copies {
			c.Pending = true
			s.Copies = append(s.Copies, c)
			t.endDiscard(s.NameOf(c))
		}
	})
}

// SetMissing records which slots a copy lacks. The copy is no longer pending.
type SetMissing struct {
	Copy    CopyName
	Missing slot.Set
}

func (c SetMissing) appendTo(b []byte) []byte {
	return fields.AppendString(c.Copy.appendFields(append(b, changeMissing)), string(c.Missing))
}

func (c SetMissing) apply(t *Table, e Entry) error {
	s, i := t.Listed(c.Copy)
	if s == nil {
		return errors.New(errors.KindAgain, "segment %v has no such copy", c.Copy.Segment)
	}
	// If all slots are missing, the result shares the memory of the held set.
	missing := s.Held().Intersect(c.Missing)
	t.edit(e, s, func(s *Segment) { s.Copies[i].Pending, s.Copies[i].Missing = false, missing })
	return nil
}

// Surplus reports whether the other counted copies have a complete layout, with the spare shards that the settings ask
// for. A slot that all copies lack is no exception, because this copy may have the slot's last good blocks.
func (t *Table) Surplus(s *Segment, surplus Copy, counts func(Copy) bool) bool {
	return t.SpareShards(s, func(c Copy) bool {
		isOther := c.Disk != surplus.Disk || c.Shard != surplus.Shard
		return isOther && c.Complete() && counts(c)
	}) >= t.Spare()
}

// AnyCopy counts every copy.
func AnyCopy(Copy) bool { return true }

// RemoveCopy replaces a surplus copy of a sealed segment with an order to discard that copy.
type RemoveCopy CopyName

func (c RemoveCopy) appendTo(b []byte) []byte {
	return CopyName(c).appendFields(append(b, changeRemoveCopy))
}

func (c RemoveCopy) apply(t *Table, e Entry) error {
	s, i := t.Listed(CopyName(c))
	if s == nil || !t.Sealed(s) || !t.Surplus(s, s.Copies[i], AnyCopy) {
		return errors.New(errors.KindAgain, "segment %v has no surplus copy on disk %v", c.Segment, c.Disk)
	}
	if err := t.mayDelete(1); err != nil {
		return err
	}
	t.edit(e, s, func(s *Segment) { s.Copies = slices.Delete(s.Copies, i, i+1) })
	t.discard(CopyName(c))
	return nil
}

// RemoveSegment replaces a sealed segment whose slots are all free with orders to discard its copies.
type RemoveSegment slot.SegmentID

func (c RemoveSegment) appendTo(b []byte) []byte {
	return fields.Append(b, changeRemoveSegment, uint64(c))
}

func (c RemoveSegment) apply(t *Table, _ Entry) error {
	s, err := t.sealedSegment(slot.SegmentID(c))
	if err != nil {
		return err
	}
	if s.Held() != "" {
		return errors.New(errors.KindAgain, "segment %v is not empty", s.ID)
	}
	if err := t.mayDelete(len(s.Copies)); err != nil {
		return err
	}
	for _, old := range s.Copies {
		t.discard(s.NameOf(old))
	}
	t.count(s, -1)
	i, _ := t.findSegment(s.ID)
	t.Segments = slices.Delete(t.Segments, i, i+1)
	t.Grants = slices.DeleteFunc(t.Grants, func(g Grant) bool { return g.Segment == s.ID }) // they are used up
	return nil
}

// DiscardUnlisted orders a node to delete a copy that the table does not list.
type DiscardUnlisted CopyName

func (c DiscardUnlisted) appendTo(b []byte) []byte {
	return CopyName(c).appendFields(append(b, changeDiscardUnlisted))
}

// Check returns the reason why the table would refuse the change after the given index.
func (c DiscardUnlisted) Check(t *Table, index uint64) error {
	if c.Segment >= t.NextSegment() || c.ID.Compare(slot.Stamp{Timeline: t.Timeline, Index: index}) > 0 {
		return errors.New(errors.KindAgain, "the copy of segment %v on disk %v is newer than the table", c.Segment, c.Disk)
	}
	_, known := t.Disk(c.Disk)
	if s := t.Segment(c.Segment); !known || s != nil && (s.Find(c.Disk, c.Shard) >= 0 || !t.Surplus(s, Copy{}, AnyCopy)) {
		return errors.New(errors.KindAgain, "segment %v may need its copy on disk %v", c.Segment, c.Disk)
	}
	return t.mayDelete(1)
}

func (c DiscardUnlisted) apply(t *Table, e Entry) error {
	err := c.Check(t, e.Index-1)
	if err == nil {
		t.discard(CopyName(c))
	}
	return err
}

// EndDiscard removes an order that is done, unless a newer order has replaced it.
type EndDiscard CopyName

func (c EndDiscard) appendTo(b []byte) []byte {
	return CopyName(c).appendFields(append(b, changeEndDiscard))
}

func (c EndDiscard) apply(t *Table, _ Entry) error {
	t.endDiscard(CopyName(c))
	return nil
}

func (t *Table) endDiscard(n CopyName) {
	if i, found := t.findDiscard(n); found && t.Discards[i].ID.Compare(n.ID) <= 0 {
		t.Discards = slices.Delete(t.Discards, i, i+1)
	}
}

// DiscardsOn returns the part of Discards that is for one disk.
func (t *Table) DiscardsOn(disk slot.DiskID) []CopyName {
	from, _ := t.findDiscard(CopyName{Disk: disk})
	to, _ := t.findDiscard(CopyName{Disk: disk, Segment: math.MaxUint64})
	return t.Discards[from:to]
}

// mayDelete refuses a deletion after a recovery, or if there is no room for its orders.
func (t *Table) mayDelete(orders int) error {
	if t.Recovered {
		return errors.New(errors.KindAgain, "the pool deletes nothing after a recovery, until dfs pool resume")
	}
	if len(t.Discards)+orders > discardsMax {
		return errors.New(errors.KindNoMemory, "the pool has its limit of %d copies to discard", discardsMax)
	}
	return nil
}

func (t *Table) discard(n CopyName) {
	if i, found := t.findDiscard(n); !found || t.Discards[i].ID.Compare(n.ID) < 0 {
		t.Discards = upsert(t.Discards, i, found, n)
	}
}

func (t *Table) findDiscard(n CopyName) (int, bool) {
	return slices.BinarySearchFunc(t.Discards, n, CopyName.compare)
}

func (n CopyName) compare(other CopyName) int {
	return cmp.Or(cmp.Compare(n.Disk, other.Disk), cmp.Compare(n.Segment, other.Segment), n.Shard.Compare(other.Shard))
}
