package table

import (
	"math"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// Events is the pool's section of a record. The events apply in order, so two sections join by concatenation.
// Each event is a sequence of uvarints:
//
//	1 adopt, 2 drop, 6 revive   segment, slot, blocks stored
//	3 end grants                first number, last number
//	4 add zeros, 5 remove zeros blocks
type Events []byte

const (
	eventAdopt = iota + 1
	eventDrop
	eventEndGrants
	eventAddZeros
	eventRemoveZeros
	eventRevive

	zerosMax = 1 << 56
)

// Adopt makes a granted slot live.
func (e *Events) Adopt(r slot.Ref, blocks int) { e.slot(eventAdopt, r, blocks) }

// Drop says that the live view no longer points to a slot. blocks is the number that Adopt was given.
func (e *Events) Drop(r slot.Ref, blocks int) { e.slot(eventDrop, r, blocks) }

// Revive says that the live view points to a dropped slot again, from the same inode and piece. blocks is the number
// that Adopt was given. It needs blockstore.FeatureRevival. If the slot has been freed, the record is refused, which
// ends the writer's session.
func (e *Events) Revive(r slot.Ref, blocks int) { e.slot(eventRevive, r, blocks) }

func (e *Events) slot(kind uint64, r slot.Ref, blocks int) {
	*e = fields.Append(*e, kind, uint64(r.Segment), uint64(r.Slot), uint64(blocks))
}

// EndGrants ends those of the writer's grants from first to last that exist, and frees their unadopted slots.
func (e *Events) EndGrants(first, last uint64) { *e = fields.Append(*e, eventEndGrants, first, last) }

// AddZeros changes the number of allocated zero blocks.
func (e *Events) AddZeros(delta int64) {
	if delta > 0 {
		*e = fields.Append(*e, eventAddZeros, uint64(delta))
	} else if delta < 0 {
		*e = fields.Append(*e, eventRemoveZeros, uint64(-delta))
	}
}

// Draft is the effect of a record's events, which the table does not show before Commit.
type Draft struct {
	table    *Table
	writer   uint64
	segments map[slot.SegmentID]*Segment
	grants   []Grant // the writer's
	zeros    uint64
	revived  map[slot.SegmentID]bool
}

// Revives reports whether the events include a revival.
func (d *Draft) Revives() bool { return len(d.revived) > 0 }

// Prepare checks a writer's events. It refuses malformed events with KindInvalid. It refuses with KindNoReserve the
// adoption of a slot that is not granted to the writer, and the revival of one that is neither dropped nor live. A
// writer retries after neither kind. The table must not change before Commit.
func (t *Table) Prepare(writer uint64, events Events) (*Draft, error) {
	d := t.draft(writer)
	r := fields.Reader{Rest: events}
	for r.More() {
		switch r.Uint() {
		case eventDrop:
			d.drop(readSlotEvent(&r))
		case eventRevive:
			if ref, blocks := readSlotEvent(&r); !r.Bad && !d.revive(ref, blocks) {
				return nil, errors.New(errors.KindNoReserve,
					"pool: writer %d cannot revive slot %v, which holds no data: its snapshot was probably removed",
					writer, ref)
			}
		case eventAdopt:
			if ref, blocks := readSlotEvent(&r); !r.Bad && !d.adopt(ref, blocks) {
				return nil, errors.New(errors.KindNoReserve,
					"pool: writer %d adopts slot %v without a grant; this is a defect of the writer", writer, ref)
			}
		case eventEndGrants:
			d.endGrants(r.Uint(), r.Uint())
		case eventAddZeros:
			d.zeros = min(zerosMax, d.zeros+r.UpTo(zerosMax))
		case eventRemoveZeros:
			d.zeros -= min(d.zeros, r.Uint())
		default:
			r.Bad = true
		}
	}
	if r.Bad {
		return nil, errors.New(errors.KindInvalid, "pool: writer %d sent malformed events", writer)
	}
	return d, nil
}

func readSlotEvent(r *fields.Reader) (_ slot.Ref, blocks uint64) {
	ref := slot.Ref{Segment: slot.SegmentID(r.Uint()), Slot: int(r.UpTo(slot.PerSegment - 1))}
	return ref, r.UpTo(slot.PieceBlocks)
}

// EndWriter ends all grants of a writer whose session has ended.
func (t *Table) EndWriter(index, writer uint64) {
	d := t.draft(writer)
	d.endGrants(0, math.MaxUint64)
	d.Commit(index)
}

func (t *Table) draft(writer uint64) *Draft {
	d := &Draft{table: t, writer: writer, segments: map[slot.SegmentID]*Segment{}, zeros: t.Zeros}
	for _, g := range t.Grants {
		if g.Writer == writer {
			d.grants = append(d.grants, g)
		}
	}
	return d
}

// Commit applies the draft as the entry at index.
func (d *Draft) Commit(index uint64) {
	t := d.table
	for _, s := range d.segments { // the order has no effect
		if d.revived[s.ID] {
			s.Revived = index
		}
		t.put(index, *s)
	}
	t.Grants = slices.DeleteFunc(t.Grants,
		func(g Grant) bool { return g.Writer == d.writer && !slices.Contains(d.grants, g) })
	t.Zeros = d.zeros
}

// edit returns the draft's version of a segment, or nil.
func (d *Draft) edit(id slot.SegmentID) *Segment {
	if d.segments[id] == nil {
		if s := d.table.Segment(id); s != nil {
			d.segments[id] = new(*s)
		}
	}
	return d.segments[id]
}

func (d *Draft) adopt(ref slot.Ref, blocks uint64) bool {
	covers := func(g Grant) bool {
		return g.Segment == ref.Segment && g.First <= ref.Slot && ref.Slot < g.First+g.Count
	}
	s := d.edit(ref.Segment)
	if !slices.ContainsFunc(d.grants, covers) || !s.Granted.Has(ref.Slot) {
		return false
	}
	s.Granted = s.Granted.Minus(slot.SetOf(ref.Slot))
	s.LiveBlocks += blocks
	return true
}

// drop ignores a slot that is not live, so that a file with a bad pointer can still be removed.
func (d *Draft) drop(ref slot.Ref, blocks uint64) {
	if s := d.edit(ref.Segment); s != nil && s.IsLive(ref.Slot) {
		blocks = min(blocks, s.LiveBlocks)
		s.Dropped = s.Dropped.Union(slot.SetOf(ref.Slot))
		s.LiveBlocks -= blocks
		s.DroppedBlocks += blocks
	}
}

// revive accepts a slot that is live already, and counts nothing for it. Only one piece can point to a slot, so such a
// slot has lost its pointer without a drop, for example to damage, and the record repairs that leak.
func (d *Draft) revive(ref slot.Ref, blocks uint64) bool {
	s := d.edit(ref.Segment)
	if s == nil {
		return false
	}
	if d.revived == nil {
		d.revived = map[slot.SegmentID]bool{}
	}
	d.revived[s.ID] = true
	if s.Dropped.Has(ref.Slot) {
		s.Dropped = s.Dropped.Minus(slot.SetOf(ref.Slot))
		s.DroppedBlocks -= min(blocks, s.DroppedBlocks)
		s.LiveBlocks += blocks
	}
	return s.IsLive(ref.Slot)
}

func (d *Draft) endGrants(first, last uint64) {
	d.grants = slices.DeleteFunc(d.grants, func(g Grant) bool {
		if g.Number < first || g.Number > last {
			return false
		}
		s := d.edit(g.Segment)
		unused := s.Granted.Intersect(slot.Range(g.First, g.First+g.Count))
		s.Granted, s.Free = s.Granted.Minus(unused), s.Free.Union(unused)
		return true
	})
}
