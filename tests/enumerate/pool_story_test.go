package enumerate

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
)

// The story has one segment. These are its slots.
const (
	slotRotten = iota
	slotFreed
	slotSparse
	slotAbandoned // written, but never adopted
	poolSlots

	poolSegment = slot.SegmentID(1)
)

// The violations that a restart can show.
var (
	errSlotLost   = errors.New("an acknowledged slot is lost")
	errWrongBytes = errors.New("a read returns wrong bytes")
)

// poolFacts is what the story had done, or had been promised, when the power failed.
type poolFacts struct {
	put     [diskReplica]slot.Set // acknowledged, and not adopted yet
	adopted slot.Set
	freed   bool
	rotten  bool // and not repaired yet
	lost    [diskReplica]bool
}

func poolRef(n int) slot.Ref { return slot.Ref{Segment: poolSegment, Slot: n} }

func poolSlot(n, version int) *poolrpc.Slot {
	return pooltest.Slot(poolRef(n), [poolSlots]slot.Mask{0b11, 1, 1<<40 | 1, 1}[n], version)
}

// poolContents has the right content of each slot.
var poolContents = [poolSlots]slot.Data{
	poolSlot(0, 1).Data(), poolSlot(1, 1).Data(), poolSlot(2, 1).Data(), poolSlot(3, 1).Data(),
}

// story takes a segment through its life. It ends early when the power fails.
func (s *poolSite) story() error {
	return s.play(s.write, s.free, s.rot, s.checkpoint, s.move, s.loseDisk)
}

func (s *poolSite) play(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
		if err := retry.Sleep(s.ctx, 1500*time.Millisecond); err != nil { // each node reports once
			return err
		}
	}
	return s.await("the end", s.settled)
}

func (s *poolSite) checkpoint() error { return s.log.machine.node.Checkpoint(s.ctx) }

func (s *poolSite) write() error {
	err := s.Change(table.CreateSegment{Slots: poolSlots, Disks: s.ids[:diskC]},
		table.GrantSlots{Number: 1, Segment: poolSegment, Count: poolSlots})
	for n := 0; n < poolSlots && err == nil; n++ {
		for d, id := range s.ids[:diskC] {
			if err := s.Put(s.ctx, id, poolSlot(n, 1)); err != nil {
				return err
			}
			s.facts.put[d] = slot.SetOf(n)
			_ = s.Put(s.ctx, id, poolSlot(n, 2)) // a faulty writer; the judge finds out whether this had an effect
		}
		if n != slotAbandoned {
			var events table.Events
			events.Adopt(poolRef(n), len(poolContents[n].Blocks))
			if err = s.Record(events); err == nil {
				s.facts.adopted = slot.Range(0, n+1)
			}
		}
	}
	return err
}

func (s *poolSite) free() error {
	var events table.Events
	events.EndGrants(1, 1)
	events.Drop(poolRef(slotFreed), 1)
	if err := s.Record(events); err != nil {
		return err
	}
	s.facts.adopted = s.facts.adopted.Minus(slot.SetOf(slotFreed))
	err := s.Change(table.FreeSlots{Segment: poolSegment, Slots: slot.SetOf(slotFreed), Blocks: 1})
	s.facts.freed = err == nil
	return err
}

func (s *poolSite) rot() error {
	s.facts.rotten = true
	s.disks[diskA].RotBlock(poolContents[slotRotten].Blocks[1])
	_, _ = s.Read(s.ctx, s.ids[diskA], poolRef(slotRotten), false) // finds the damage
	err := s.await("a repair", func() bool { return s.nodes[diskA].Reports()[0].RepairedSlots > 0 })
	s.facts.rotten = err != nil
	return err
}

// move moves the copy on diskA to diskC.
func (s *poolSite) move() error {
	if err := s.Change(table.AddCopy{Segment: poolSegment, Disk: s.ids[diskC]}); err != nil {
		return err
	}
	if err := s.await("a pull", s.settled); err != nil {
		return err
	}
	return s.Change(table.RemoveCopy{Disk: s.ids[diskA], Segment: poolSegment, ID: s.segment().Copies[0].ID})
}

func (s *poolSite) loseDisk() error {
	s.facts.lost[diskB] = true
	s.nodes[diskB].Close()
	return s.heal()
}

// heal replaces the copy on a lost diskB.
func (s *poolSite) heal() error {
	if !s.facts.lost[diskB] || s.segment().CopyOn(s.ids[diskB]) < 0 {
		return nil
	}
	return s.Change(table.Forget{Disks: s.ids[diskB:diskC]}, table.AddCopy{Segment: poolSegment, Disk: s.ids[diskA]})
}

// segment returns the segment, which is empty before its creation.
func (s *poolSite) segment() *table.Segment {
	if t, _ := s.Table(); len(t.Segments) > 0 {
		return t.Segments[0]
	}
	return &table.Segment{}
}

func (s *poolSite) settled() bool {
	for d, node := range s.nodes {
		if !s.facts.lost[d] && (len(node.Reports()) == 0 || node.Reports()[0].Backlog > 0) {
			return false
		}
	}
	t, _ := s.Table()
	return len(t.Discards) == 0 &&
		!slices.ContainsFunc(s.segment().Copies, func(c table.Copy) bool { return !c.Complete() })
}

func (s *poolSite) await(what string, done func() bool) error {
	for range 500 {
		if err := retry.Sleep(s.ctx, 20*time.Millisecond); err != nil || done() {
			return err
		}
	}
	return fmt.Errorf("%s does not come: %+v", what, s.segment())
}

// judge checks a restarted site before the nodes can repair anything, and again once they have settled.
func (s *poolSite) judge() error {
	synctest.Wait()
	if err := inOrder(s.judgeTable, s.judgeReads, s.fenceWriter, s.heal); err != nil {
		return err
	}
	if s.Silent.Store(false); s.facts.rotten {
		if _, err := s.nodes[diskA].Scrub(s.ctx, &poolpb.ScrubDisksRequest{}); err != nil {
			return err
		}
		s.facts.rotten = false
	}
	return wrap(errors.Join(s.await("the healing", s.settled), s.judgeReads(), s.judgeLeaks()), "after settling")
}

// inOrder returns the first error.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (s *poolSite) judgeTable() error {
	if now := s.segment(); s.facts.adopted.Minus(now.Held()) != "" || s.facts.freed && !now.Free.Has(slotFreed) {
		return fmt.Errorf("the table has lost an acknowledged entry: %+v", now)
	}
	return nil
}

// fenceWriter ends the grant that the crash has left.
func (s *poolSite) fenceWriter() error {
	t, _ := s.Table()
	if len(t.Grants) == 0 {
		return nil
	}
	return s.log.propose(blockstore.Command{Kind: blockstore.CmdFenceWriter, Writer: blockstore.WriterID(t.Grants[0].Writer)})
}

// judgeReads checks that each copy has what it has acknowledged, and that no read returns wrong bytes.
func (s *poolSite) judgeReads() error {
	now := s.segment()
	for d, id := range s.ids {
		due := s.facts.put[d].Intersect(now.Granted)
		if i := now.CopyOn(id); i >= 0 && !now.Copies[i].Pending {
			due = due.Union(now.Held().Minus(now.Copies[i].Missing))
		}
		if d == diskA && s.facts.rotten {
			due = due.Minus(slot.SetOf(slotRotten))
		}
		for n := 0; n < now.Slots && !s.facts.lost[d]; n++ {
			got, err := s.Read(s.ctx, id, poolRef(n), false)
			if err != nil && due.Has(n) {
				return fmt.Errorf("%w on node %s: %w", errSlotLost, poolNodes[d], err)
			}
			if err == nil && !reflect.DeepEqual(got.Data(), poolContents[n]) {
				return fmt.Errorf("%w: slot %d on node %s", errWrongBytes, n, poolNodes[d])
			}
		}
	}
	return nil
}

// judgeLeaks checks that no disk keeps a free slot or a discarded copy.
func (s *poolSite) judgeLeaks() error {
	now := s.segment()
	for d, id := range s.ids {
		for n, content := range poolContents {
			needed := now.CopyOn(id) >= 0 && now.Held().Has(n)
			if !needed && !s.facts.lost[d] && s.disks[d].CountBlock(content.Blocks[0]) > 0 {
				return fmt.Errorf("node %s keeps slot %d", poolNodes[d], n)
			}
		}
	}
	return nil
}
