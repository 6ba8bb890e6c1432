package table

import (
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// editOn changes each segment that has a copy on a disk.
func (t *Table) editOn(e Entry, disk slot.DiskID, change func(*Segment)) {
	for _, s := range t.Segments {
		if s.CopyOn(disk) >= 0 {
			t.edit(e, s, change)
		}
	}
}

// SetDiskState changes a disk's state. From keeps a late proposal from ending a drain.
type SetDiskState struct {
	Disk     slot.DiskID
	From, To DiskState
}

func (c SetDiskState) appendTo(b []byte) []byte {
	return fields.Append(b, changeDiskState, uint64(c.Disk), uint64(c.From), uint64(c.To))
}

func (c SetDiskState) apply(t *Table, _ Entry) error {
	i, found := t.findDisk(c.Disk)
	if !found || t.Disks[i].State != c.From && c.To != DiskDraining {
		return errors.New(errors.KindAgain, "the state of disk %v has changed meanwhile", c.Disk)
	}
	t.Disks[i].State = c.To
	return nil
}

// Forget removes disks and their copies from the table, and orders no deletion. It removes Node if that has no disk
// left.
type Forget struct {
	Disks      []slot.DiskID
	Node       string
	AcceptLoss bool
}

func (c Forget) appendTo(b []byte) []byte {
	b = appendList(append(b, changeForget), c.Disks, appendDiskID)
	return fields.Append(fields.AppendString(b, c.Node), fields.Bit(c.AcceptLoss))
}

// Loses returns the number of slots that the disks may hold, and that the counted copies on other disks cannot supply.
func (c Forget) Loses(t *Table, counts func(Copy) bool) (slots int) {
	stays := func(other Copy) bool { return !slices.Contains(c.Disks, other.Disk) && counts(other) }
	for _, s := range t.Segments {
		var lost slot.Set
		for _, leaving := range s.Copies {
			if slices.Contains(c.Disks, leaving.Disk) {
				lost = lost.Union(s.Lacking(stays).Minus(leaving.Missing))
				if !s.Decodes(stays) {
					lost = lost.Union(s.Granted)
				}
			}
		}
		slots += lost.Count()
	}
	return slots
}

func (c Forget) apply(t *Table, e Entry) error {
	if !c.AcceptLoss && c.Loses(t, AnyCopy) > 0 {
		return errors.New(errors.KindBusy, "those disks may hold the last copy of some data: see dfs pool status")
	}
	for _, id := range c.Disks {
		t.editOn(e, id, func(s *Segment) {
			s.Closed, s.Copies = true, slices.DeleteFunc(s.Copies, func(c Copy) bool { return c.Disk == id })
		})
		t.Disks = slices.DeleteFunc(t.Disks, func(d Disk) bool { return d.ID == id })
		t.Discards = slices.DeleteFunc(t.Discards, func(n CopyName) bool { return n.Disk == id })
		t.Forgotten = appendRecent(t.Forgotten, id, DisksMax)
		delete(t.DiskChanged, id)
	}
	t.Nodes = slices.DeleteFunc(t.Nodes, func(n Node) bool {
		return (n.ID == c.Node || !n.Storage) && !slices.ContainsFunc(t.Disks, func(d Disk) bool { return d.Node == n.ID })
	})
	return nil
}

// EndForget says that a forgotten disk's node no longer reports the disk. The operator may then add the disk again.
type EndForget slot.DiskID

func (c EndForget) appendTo(b []byte) []byte { return fields.Append(b, changeEndForget, uint64(c)) }

func (c EndForget) apply(t *Table, _ Entry) error {
	t.Forgotten = slices.DeleteFunc(t.Forgotten, func(id slot.DiskID) bool { return id == slot.DiskID(c) })
	return nil
}

// appendRecent appends v, and keeps the last limit elements.
func appendRecent[T any](list []T, v T, limit int) []T {
	return append(list[max(0, len(list)+1-limit):], v)
}
