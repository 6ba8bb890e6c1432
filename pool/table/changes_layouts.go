package table

import (
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// newLayout returns a copy on each disk, or none if the width has no shard for each.
func (t *Table) newLayout(e Entry, width int, disks []slot.DiskID) (copies []Copy) {
	if width > 1 && len(disks) > width+slot.ParityMax {
		return nil
	}
	id := slot.Stamp{Timeline: t.Timeline, Index: e.Index}
	for index, disk := range disks {
		copies = append(copies, Copy{Disk: disk, Shard: slot.ShardOf(width, index), ID: id})
	}
	return copies
}

// AddLayout begins a conversion. It lists all copies of another layout of a sealed segment as pending, or none.
type AddLayout struct {
	Segment slot.SegmentID
	Width   int
	Disks   []slot.DiskID // by the index of their shard
}

func (c AddLayout) appendTo(b []byte) []byte {
	return appendList(fields.Append(b, changeAddLayout, uint64(c.Segment), uint64(c.Width)), c.Disks, appendDiskID)
}

func (c AddLayout) apply(t *Table, e Entry) error {
	s, err := t.sealedSegment(c.Segment)
	if err != nil {
		return err
	}
	added := &Segment{Copies: t.newLayout(e, c.Width, c.Disks)}
	isKnown := func(c Copy) bool {
		_, known := t.Disk(c.Disk)
		return known
	}
	isValid := len(c.Disks) > c.Width && len(t.Spread(added, c.Width, isKnown)) == len(c.Disks)
	isNew := !slices.Contains(slices.Collect(s.Widths()), c.Width)
	if !isValid || !isNew || len(s.Copies)+len(c.Disks) > listedMax {
		return errors.New(errors.KindAgain, "segment %v cannot take that layout of width %d", c.Segment, c.Width)
	}
	t.addPending(e, s, added.Copies...)
	return nil
}

// RemoveLayout ends or cancels a conversion. It replaces the copies of one layout with orders to discard them. Another
// layout must be complete, with as many spare shards as the segment has had, or as the settings ask for.
//
// That must hold across disks too. After a switch to boxes, 3+1 in one box counts as one shard, so a single whole copy
// could otherwise replace it. Only a table that has had a home node checks this, because older releases apply the same
// log until then.
type RemoveLayout struct {
	Segment slot.SegmentID
	Width   int
}

func (c RemoveLayout) appendTo(b []byte) []byte {
	return fields.Append(b, changeRemoveLayout, uint64(c.Segment), uint64(c.Width))
}

// Check returns the reason why the table would refuse the change.
func (c RemoveLayout) Check(t *Table) error {
	s, err := t.sealedSegment(c.Segment)
	if err != nil {
		return err
	}
	exposesToDisks := t.HadHome && !c.keepsSpare(s, t.AcrossDisks())
	if exposesToDisks || !c.keepsSpare(s, t.Domains()) {
		return errors.New(errors.KindAgain, "segment %v needs its layout of width %d", c.Segment, c.Width)
	}
	return t.mayDelete(len(s.Copies))
}

func (c RemoveLayout) keepsSpare(s *Segment, domains Domains) bool {
	// A shard that lacks one slot is still a spare for all others.
	before := domains.SpareShards(s, func(old Copy) bool { return old.Complete() || c.removes(old) && !old.Pending })
	after := domains.SpareShards(s, func(other Copy) bool { return other.Complete() && !c.removes(other) })
	return after >= 0 && after >= min(before, domains.table.Spare())
}

func (c RemoveLayout) removes(listed Copy) bool { return listed.Shard.Width() == c.Width }

func (c RemoveLayout) apply(t *Table, e Entry) error {
	if err := c.Check(t); err != nil {
		return err
	}
	s := t.Segment(c.Segment)
	for _, old := range s.Copies {
		if c.removes(old) {
			t.discard(s.NameOf(old))
		}
	}
	t.edit(e, s, func(s *Segment) { s.Copies = slices.DeleteFunc(s.Copies, c.removes) })
	return nil
}

// SetWidening starts or ends the widening of all segments. For keeps a late proposal from overruling new settings.
type SetWidening struct {
	On  bool
	For Settings
}

func (c SetWidening) appendTo(b []byte) []byte {
	return c.For.appendFields(fields.Append(b, changeWidening, fields.Bit(c.On)))
}

func (c SetWidening) apply(t *Table, _ Entry) error {
	if t.Settings != c.For || !t.Parity {
		return errors.New(errors.KindAgain, "the pool's settings have changed meanwhile")
	}
	t.Widening = c.On
	return nil
}
