package enumerate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/simdisk"
)

var errNoSpare = errors.New("no layout has a spare shard")

// pointerMask is what is left to a pointer after the rest of its piece was overwritten.
const pointerMask slot.Mask = 1<<63 | 1<<5

// judge checks a restarted site before the nodes can repair anything, and again once they have settled.
func (s paritySite) judge() error {
	synctest.Wait()
	if err := inOrder(s.judgeTable, s.judgeSpare, s.judgeReads, s.fenceWriter, s.heal); err != nil {
		return err
	}
	s.Silent.Store(false)
	settle := func() error { return s.await("the healing", s.settled) }
	return wrap(inOrder(s.scrub, settle, s.declineOffer, s.judgeReads, s.judgeLeaks), "after settling")
}

// declineOffer decides on the shard that has moved away from diskA. If diskB leaves the pool before that shard is erased,
// its node offers it to the leader as an unlisted copy.
func (s paritySite) declineOffer() error {
	if !s.facts.lost[diskB] {
		return nil
	}
	time.Sleep(twoReports)
	if err := s.DiscardUnlisted(poolNodes[diskA]); err != nil {
		return err
	}
	return s.await("the end of the unlisted copies", s.settled)
}

// judgeSpare checks that only rot or a lost disk has cost the segment its redundancy. It counts by itself, because
// the table's count is under test.
func (s paritySite) judgeSpare() error {
	now := s.segment()
	if now.Slots == 0 || s.facts.rotten || s.facts.lost[diskB] {
		return nil
	}
	for width := range now.Widths() {
		for chosen := range choices(now, width, width+1) {
			if !slices.ContainsFunc(chosen, func(c table.Copy) bool { return !c.Complete() }) {
				return nil
			}
		}
	}
	return fmt.Errorf("%w: %+v", errNoSpare, now)
}

// choices yields each set of so many different shards of one layout.
func choices(s *table.Segment, width, count int) iter.Seq[[]table.Copy] {
	return func(yield func([]table.Copy) bool) {
		for choice := range uint(1) << len(s.Copies) {
			var chosen []table.Copy
			for i, c := range s.Copies {
				isTwin := func(other table.Copy) bool { return width > 1 && other.Shard == c.Shard }
				if choice>>i&1 != 0 && c.Shard.Width() == width && !slices.ContainsFunc(chosen, isTwin) {
					chosen = append(chosen, c)
				}
			}
			if len(chosen) == count && bits.OnesCount(choice) == count && !yield(chosen) {
				return
			}
		}
	}
}

// judgeReads reads from all copies together, and then from each choice of just enough shards. So each shard must have
// what it has acknowledged, and its parity must be right.
func (s paritySite) judgeReads() error {
	now := s.segment()
	if err := s.readFrom(now.Copies, now.Held(), now.Held()); err != nil {
		return err
	}
	isLost := func(c table.Copy) bool { return s.facts.lost[s.diskOf(c)] }
	for width := range now.Widths() {
		for chosen := range choices(now, width, width) {
			if slices.ContainsFunc(chosen, isLost) {
				continue
			}
			if err := s.readFrom(chosen, now.Held().Union(now.Granted), s.dueFrom(chosen)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s paritySite) diskOf(c table.Copy) int { return slices.Index(s.ids[:], c.Disk) }

// dueFrom returns the slots that each of the copies must hold intact.
func (s paritySite) dueFrom(copies []table.Copy) slot.Set {
	now := s.segment()
	due := slot.Range(0, poolSlots)
	for _, c := range copies {
		if c.Pending {
			return ""
		}
		acknowledged := s.facts.put[s.diskOf(c)].Intersect(now.Granted)
		due = due.Intersect(now.Held().Minus(c.Missing).Union(acknowledged))
	}
	if s.facts.rotten {
		return due.Minus(rottenSlots)
	}
	return due
}

// readFrom reads slots whole and in part. Only the due ones must be readable, but none may have wrong bytes.
func (s paritySite) readFrom(copies []table.Copy, slots, due slot.Set) error {
	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second) // Get waits for a lost node
	defer cancel()
	isChosen := func(c table.Copy) bool { return slices.Contains(copies, c) }
	err := s.network.ReadFrom(isChosen, func(reader pool.Reader) error {
		for _, mask := range []slot.Mask{slot.Full, pointerMask} {
			if err := readBack(ctx, reader, due, mask); err != nil {
				return err
			}
			for n := range slots.Minus(due).All() {
				if err := readBack(ctx, reader, slot.SetOf(n), mask); errors.Is(err, errWrongBytes) {
					return err
				}
			}
		}
		return nil
	})
	return wrap(err, "reading from %s", s.describe(copies))
}

func (s paritySite) describe(copies []table.Copy) string {
	var names []string
	for _, c := range copies {
		names = append(names, fmt.Sprintf("k%d.%d on %s", c.Shard.Width(), c.Shard.Index(), poolNodes[s.diskOf(c)]))
	}
	return strings.Join(names, ", ")
}

// readBack reads those blocks of the slots that are in the mask, into buffers that are not zeroed.
func readBack(ctx context.Context, reader pool.Reader, slots slot.Set, mask slot.Mask) error {
	var got, want []slot.Data
	for n := range slots.All() {
		content := parityContents[n]
		read, right := slot.Data{Info: content.Info}, slot.Data{Info: content.Info}
		read.Mask, right.Mask = content.Mask&mask, content.Mask&mask
		for rank, block := range content.Mask.All() {
			if mask.Has(block) {
				read.Blocks = append(read.Blocks, bytes.Repeat([]byte{0xee}, slot.BlockSize))
				right.Blocks = append(right.Blocks, content.Blocks[rank])
			}
		}
		got, want = append(got, read), append(want, right)
	}
	if err := reader.Get(ctx, got, pool.GetOptions{}); err != nil {
		return fmt.Errorf("%w: %w", errSlotLost, err)
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("%w: slots %v, mask %#x", errWrongBytes, slices.Collect(slots.All()), mask)
	}
	return nil
}

// judgeLeaks checks that each disk has one file for each of its listed copies, and that no free slot takes space there.
func (s paritySite) judgeLeaks() error {
	now := s.segment()
	for d, id := range s.ids {
		if s.facts.lost[d] {
			continue
		}
		used, err := s.filesOn(d)
		if err != nil {
			return err
		}
		listed := slices.DeleteFunc(slices.Clone(now.Copies), func(c table.Copy) bool { return c.Disk != id })
		blocksMax := len(listed) // a summary each
		for _, c := range listed {
			for n := range now.Held().All() {
				blocksMax += 1 + c.Shard.Rows(parityMasks[n]).Count()
			}
		}
		var usedBytes uint64
		for _, size := range used {
			usedBytes += size
		}
		if len(used) != len(listed) || usedBytes > uint64(blocksMax)*slot.BlockSize {
			return fmt.Errorf("node %s has the files %v, but needs %d blocks for: %s",
				poolNodes[d], used, blocksMax, s.describe(listed))
		}
	}
	return nil
}

// filesOn returns the bytes that each file of the segment takes on a disk.
func (s paritySite) filesOn(d int) (map[string]uint64, error) {
	dir, err := simdisk.Mounts{"/d": s.disks[d]}.Open("/d")
	if err != nil {
		return nil, err
	}
	used, err := dir.List()
	maps.DeleteFunc(used, func(name string, _ uint64) bool { return !strings.HasPrefix(name, poolSegment.String()) })
	return used, err
}
