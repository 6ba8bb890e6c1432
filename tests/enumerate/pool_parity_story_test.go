package enumerate

import (
	"errors"
	"fmt"
	"slices"

	dfserrors "dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
)

// parityMasks have a short last row, absent blocks in a row, and shards that store nothing but a head.
var parityMasks = [poolSlots]slot.Mask{
	slotRotten:    0b1111111,
	slotFreed:     0b10,
	slotSparse:    1<<63 | 0b1010,
	slotAbandoned: 0b11,
}

func paritySlot(n, version int) slot.Data {
	return pooltest.Slot(poolRef(n), parityMasks[n], version).Data()
}

// parityContents has the right content of each slot.
var parityContents = [poolSlots]slot.Data{paritySlot(0, 1), paritySlot(1, 1), paritySlot(2, 1), paritySlot(3, 1)}

// paritySite has one segment, which goes through these layouts. The numbers are indexes of shards.
//
//	step      layout   a   b   c   d
//	write     2+1      0   1   2
//	widen     3+1      0   1   2   3     a slot is freed while both layouts are listed
//	toCopies  1+1      all all
//	toParity  2+1      2   0   1
//	move      2+1          0   1   2
//	loseDisk  2+1      0       1   2
//
// Its leader is hasty: it removes a layout or a shard as soon as the table allows that.
type paritySite struct{ *poolSite }

func withParity(s *poolSite) poolScript { return paritySite{s} }

func (s paritySite) story() error {
	return s.play(s.write, s.rot, s.widen, s.toCopies, s.checkpoint, s.toParity, s.move, s.loseDisk)
}

func (s paritySite) idsOf(disks ...int) (ids []slot.DiskID) {
	for _, d := range disks {
		ids = append(ids, s.ids[d])
	}
	return ids
}

// write makes three Puts, so that each node cuts one.
func (s paritySite) write() error {
	bare := table.CreateSegment{Slots: poolSlots, Width: 2, Disks: s.idsOf(diskA, diskB)}
	if err := s.Change(bare); !dfserrors.Is(err, dfserrors.KindAgain) {
		return errors.Join(errors.New("the table has not refused a segment without a spare shard"), err)
	}
	err := s.Change(table.SetSettings{Copies: 2, Parity: true},
		table.CreateSegment{Slots: poolSlots, Width: 2, Disks: s.idsOf(diskA, diskB, diskC)},
		table.GrantSlots{Number: 1, Segment: poolSegment, Count: poolSlots})
	if err != nil {
		return err
	}
	for _, slots := range [][]int{{slotRotten}, {slotFreed}, {slotSparse, slotAbandoned}} {
		if err := s.put(slots); err != nil {
			return err
		}
	}
	_ = s.network.Put(s.ctx, paritySlot(slotSparse, 2)) // a faulty writer; the judge finds out whether this had an effect
	var events table.Events
	events.EndGrants(1, 1)
	return s.Record(events)
}

// put writes slots, and adopts the first.
func (s paritySite) put(slots []int) error {
	var contents []slot.Data
	for _, n := range slots {
		contents = append(contents, parityContents[n])
	}
	if err := s.network.Put(s.ctx, contents...); err != nil {
		return err
	}
	for d := range diskD {
		s.facts.put[d] = slot.SetOf(slots...)
	}
	var events table.Events
	events.Adopt(contents[0].Ref, len(contents[0].Blocks))
	if err := s.Record(events); err != nil {
		return err
	}
	s.facts.adopted = s.facts.adopted.Union(slot.SetOf(slots[0]))
	return nil
}

// rottenSlots are damaged in several shards, but each of their rows in only one.
var rottenSlots = slot.SetOf(slotRotten, slotSparse)

func (s paritySite) rot() error {
	const head = -1 // it lies before row 0
	s.facts.rotten = true
	for _, damage := range []struct {
		disk, slot int
		rows       []int
	}{
		{diskA, slotRotten, []int{0}},
		{diskB, slotRotten, []int{1}},
		{diskC, slotRotten, []int{head, 2}},
		{diskB, slotSparse, []int{head}},
		{diskC, slotSparse, []int{0}},
	} {
		stored := poolrpc.NewSlot()
		stored.Ref, stored.Shard = poolRef(damage.slot), slot.ShardOf(2, damage.disk)
		if _, err := s.nodes[damage.disk].ReadRows(s.ctx, s.ids[damage.disk], stored, slot.Full, false); err != nil {
			return err
		}
		for _, row := range damage.rows {
			if s.disks[damage.disk].RotBlock(stored.Row(row)) != 1 {
				return fmt.Errorf("cannot find the one block of %+v", damage)
			}
		}
	}
	return s.scrub()
}

// scrub repairs the rot, if there is any.
func (s paritySite) scrub() error {
	if !s.facts.rotten {
		return nil
	}
	for _, node := range s.nodes {
		reply, err := node.Scrub(s.ctx, &poolpb.ScrubDisksRequest{})
		if err != nil {
			return err
		}
		if sum := reply.Disks[0]; sum.Problem != "" || sum.RepairedSlots < sum.DamagedSlots {
			return fmt.Errorf("the scrub has not repaired all: %v", sum)
		}
	}
	err := s.await("the repairs", s.settled)
	s.facts.rotten = err != nil
	return err
}

func (s paritySite) widen() error {
	return inOrder(
		func() error { return s.addLayout(3, diskA, diskB, diskC, diskD) },
		func() error { return s.await("the first shard", func() bool { return s.completeCopies() > 3 }) },
		s.free,
		func() error { return s.removeLayout(2) })
}

func (s paritySite) completeCopies() int {
	isIncomplete := func(c table.Copy) bool { return !c.Complete() }
	return len(slices.DeleteFunc(slices.Clone(s.segment().Copies), isIncomplete))
}

func (s paritySite) toCopies() error {
	if err := s.addLayout(1, diskA, diskB); err != nil {
		return err
	}
	return s.removeLayout(3)
}

func (s paritySite) toParity() error {
	if err := s.addLayout(2, diskB, diskC, diskA); err != nil {
		return err
	}
	return s.removeLayout(1)
}

func (s paritySite) addLayout(width int, disks ...int) error {
	return s.Change(table.AddLayout{Segment: poolSegment, Width: width, Disks: s.idsOf(disks...)})
}

func (s paritySite) removeLayout(width int) error {
	return s.changeWhenAllowed(table.RemoveLayout{Segment: poolSegment, Width: width})
}

// changeWhenAllowed tries the change on clones of the table, so that refusals add no crash points.
func (s paritySite) changeWhenAllowed(change table.Change) error {
	err := s.await(fmt.Sprintf("the time for %T%+[1]v", change), func() bool {
		t, index := s.Table()
		return t.Apply(table.Entry{Index: index + 1}, change) == nil
	})
	if err != nil {
		return err
	}
	return s.Change(change)
}

// move lets diskD copy the parity from its twin on diskA.
func (s paritySite) move() error {
	now := s.segment()
	old := now.Copies[now.CopyOn(s.ids[diskA])]
	if err := s.Change(table.AddCopy{Segment: poolSegment, Disk: s.ids[diskD], Shard: old.Shard}); err != nil {
		return err
	}
	return s.changeWhenAllowed(table.RemoveCopy(now.NameOf(old)))
}

func (s paritySite) loseDisk() error {
	s.facts.lost[diskB] = true
	s.nodes[diskB].Close()
	return s.heal()
}

// heal lets diskA decode the data shard of a lost diskB.
func (s paritySite) heal() error {
	if !s.facts.lost[diskB] || s.segment().CopyOn(s.ids[diskB]) < 0 {
		return nil
	}
	return s.Change(table.Forget{Disks: s.idsOf(diskB)},
		table.AddCopy{Segment: poolSegment, Disk: s.ids[diskA], Shard: slot.ShardOf(2, 0)})
}
