package fsck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	surveysMax = 8 // segments whose copies are asked at a time
	// misownedMax bounds the segments whose owners are kept, to name the files that point to another piece's slot.
	misownedMax = 64
)

// silentDisks are the disks that have failed a request. The check does not wait for them again.
type silentDisks struct {
	mu     sync.Mutex
	causes map[slot.DiskID]error
}

func (s *silentDisks) has(disk slot.DiskID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.causes[disk] != nil
}

func (s *silentDisks) add(disk slot.DiskID, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.causes == nil {
		s.causes = map[slot.DiskID]error{}
	}
	s.causes[disk] = cause
}

// survey is what the copies of one segment hold.
type survey struct {
	segment *table.Segment // as it was after the copies had replied; nil if it is gone
	copies  []pool.Location
	holds   map[table.Copy]slot.Set // of the copies that replied
	slots   map[int]slot.Info       // of which some copy holds a shard
}

// decodes reports whether the copies hold enough shards of a slot.
func (v survey) decodes(n int) bool {
	return v.segment.Decodes(func(c table.Copy) bool { return v.holds[c].Has(n) })
}

// survey asks a segment's copies, and then the leader. It starts again if the copies have changed meanwhile, because
// the data may have moved from a copy that was asked late to one that was asked early.
func (k *poolCheck) survey(ctx context.Context, id slot.SegmentID) (v survey, err error) {
	for before := []table.Copy(nil); ; before = v.segment.Copies {
		if v.segment, v.copies, err = k.Disks.Locate(ctx, id); err != nil || v.segment == nil {
			return v, err
		}
		if slices.Equal(before, v.segment.Copies) {
			return v, nil
		}
		v.holds, v.slots = map[table.Copy]slot.Set{}, map[int]slot.Info{}
		for i, at := range v.copies {
			if k.silent.has(at.Disk) {
				continue
			}
			list, err := k.Disks.Summary(ctx, at, id)
			if err != nil && !errors.Is(err, errors.KindNotExist) {
				k.silent.add(at.Disk, err)
				continue
			}
			var held []int
			for _, info := range list {
				if !v.segment.Copies[i].Missing.Has(info.Slot) {
					held, v.slots[info.Slot] = append(held, info.Slot), info
				}
			}
			v.holds[v.segment.Copies[i]] = slot.SetOf(held...)
		}
	}
}

// copies compares the table with the disks, and names the files that have lost data.
func (k *poolCheck) copies() error {
	losses, done := &lossCheck{poolCheck: k, gaps: map[slot.SegmentID]gap{}, misowned: map[slot.SegmentID]map[int]slot.Info{}}, 0
	var short []Problem // they follow the lost files, so that they cannot crowd those out of the report
	for segments := range slices.Chunk(k.Table.Segments, surveysMax) {
		k.c.progress("pool segments", uint64(done))
		surveys := make([]survey, len(segments))
		group, ctx := errgroup.WithContext(k.c.ctx)
		for i, s := range segments {
			group.Go(func() (err error) {
				surveys[i], err = k.survey(ctx, s.ID)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		for i, v := range surveys {
			if done++; v.segment != nil {
				short = append(short, v.shortCopies(k.expected(segments[i]))...)
				k.dropLeaked(segments[i], v)
				k.dropErased(segments[i], v)
				losses.note(v)
			}
		}
	}
	err := losses.nameFiles()
	for _, p := range short {
		k.c.problem(p.Kind, 0, "%s", p.Text)
	}
	for _, disk := range slices.Sorted(maps.Keys(k.silent.causes)) {
		k.c.rep.Skipped = append(k.c.rep.Skipped, k.silent.causes[disk].Error())
	}
	return err
}

// expected returns the slots that a segment's copies must have. A recovered pool frees no dropped slot until a check has
// passed, but its disks may have erased some before the recovery.
func (k *poolCheck) expected(s *table.Segment) slot.Set {
	if k.Table.Recovered {
		return s.Held().Minus(s.Dropped)
	}
	return s.Held()
}

// shortCopies reports the copies that lack more than the table says. Only slots that were held before and after the
// survey count.
func (v survey) shortCopies(heldBefore slot.Set) (problems []Problem) {
	for _, listed := range v.segment.Copies {
		holds, replied := v.holds[listed]
		lacks := heldBefore.Minus(v.segment.Free).Minus(listed.Missing).Minus(holds)
		if replied && !listed.Pending && lacks != "" {
			problems = append(problems, Problem{Kind: ShortCopy, Text: fmt.Sprintf(
				"disk %v lacks %d slots of segment %v; run dfs scrub", listed.Disk, lacks.Count(), v.segment.ID)})
		}
	}
	return problems
}

// dropLeaked proposes to drop the leaked slots whose owners are known. A damaged pointer may still mean its slot.
func (k *poolCheck) dropLeaked(s *table.Segment, v survey) {
	for n := range k.leaked(s).All() {
		if info, known := v.slots[n]; known && v.segment.IsLive(n) && !k.damagedMaps[info.Ino] {
			k.c.repairs.add(Repair{Action: DropSlot, Ino: info.Ino, Slot: info})
		}
	}
}

// dropErased proposes to drop the leaked slots that no copy has, because a recovery has lost their drops. Their owners
// and sizes are unknown. So the root stands in as the owner, and they share the blocks that the segment counts too many.
func (k *poolCheck) dropErased(s *table.Segment, v survey) {
	allReplied := len(v.holds) == len(v.segment.Copies)
	if !k.Table.Recovered || !allReplied || len(k.damagedMaps) > 0 {
		return
	}
	surplus := int(s.LiveBlocks) - int(k.usageOf(s.ID).blocks)
	var erased []int
	for n := range k.leaked(s).All() {
		if info, known := v.slots[n]; known {
			surplus -= info.Mask.Count()
		} else if v.segment.IsLive(n) {
			erased = append(erased, n)
		}
	}
	for i, n := range erased {
		blocks := min(max(surplus/(len(erased)-i), 1), slot.PieceBlocks)
		surplus -= blocks
		info := slot.Info{Segment: s.ID, Slot: n, Ino: layout.RootIno, Mask: slot.Run(0, blocks)}
		k.c.repairs.add(Repair{Action: DropSlot, Ino: info.Ino, Slot: info})
	}
}
