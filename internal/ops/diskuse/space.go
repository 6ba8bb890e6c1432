// Package diskuse says which directories and snapshots take a cluster's space.
//
// It counts blocks in the store's chunk map, and slots in the files' maps. It reads no file's inode or contents.
//
// What a sequence of views holds is all that was written from each of them to the next. A slot that a restore has
// revived enters the sequence more than once, and counts once. What only some views hold is the difference between the
// sequences with and without them.
package diskuse

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/ops/backup/flow"
	"dfs/internal/ops/backup/logical"
	"dfs/internal/pool/slot"
)

// listingsAtOnce bounds the listings of the chunk map that run in parallel.
const listingsAtOnce = 4

// Blocks is an amount of space. The pool's part is counted once, without its copies.
type Blocks struct{ Store, Pool int64 }

// interval is one term of a sum: what was written between two views, times sign.
type interval struct {
	from, to blockstore.View
	sign     int64
}

// sequence returns the terms for what some views hold. The first view is 0, the empty store.
func sequence(views []blockstore.View, sign int64) (terms []interval) {
	for i := range views[1:] {
		terms = append(terms, interval{views[i], views[i+1], sign})
	}
	return terms
}

// withoutOpposites leaves out the terms that appear with both signs.
func withoutOpposites(terms []interval) []interval {
	return slices.DeleteFunc(slices.Clone(terms), func(t interval) bool {
		return slices.Contains(terms, interval{t.from, t.to, -t.sign})
	})
}

// slotSet is the slots that a sequence has counted. It is safe for concurrent use.
type slotSet struct {
	mu       sync.Mutex
	segments map[slot.SegmentID]*[slot.SetBytesMax]byte
}

// add reports whether the slot is new.
func (s *slotSet) add(r slot.Ref) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.segments[r.Segment] == nil {
		s.segments[r.Segment] = new([slot.SetBytesMax]byte)
	}
	bitmap, bit := s.segments[r.Segment], byte(1)<<(r.Slot%8)
	isNew := bitmap[r.Slot/8]&bit == 0
	bitmap[r.Slot/8] |= bit
	return isNew
}

// written is a part of what an interval wrote for one inode. Inode 0 stands for the blocks of no file.
type written struct {
	Blocks
	ino   uint64
	zeros int64 // allocated in the pool; a snapshot does not hold them
}

// count calls add for all that the intervals wrote. The calls do not overlap. A slot counts once for each sign.
func count(ctx context.Context, s logical.Store, terms []interval, add func(interval, written)) error {
	var mu sync.Mutex
	counted := map[int64]*slotSet{}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(listingsAtOnce)
	for _, t := range terms {
		slots := cmp.Or(counted[t.sign], &slotSet{segments: map[slot.SegmentID]*[slot.SetBytesMax]byte{}})
		counted[t.sign] = slots
		yield := func(w written) {
			mu.Lock()
			defer mu.Unlock()
			add(t, w)
		}
		g.Go(func() error { return t.countStore(ctx, s, yield) })
		if s.Pool != nil {
			g.Go(func() error { return t.countPool(ctx, s, slots, yield) })
		}
	}
	return g.Wait()
}

func (t interval) countStore(ctx context.Context, s logical.Store, yield func(written)) error {
	return s.StoredChanges(ctx, t.from, t.to, nil, func(c blockstore.Change) error {
		var w written
		switch layout.KindOfVDisk(c.VDisk) {
		case layout.VDiskTable:
			for _, ino := range logical.InodesIn(c.Span(), c.Written) {
				yield(written{ino: ino, Blocks: Blocks{Store: 1}})
			}
			return nil
		case layout.VDiskInode:
			w.ino = c.VDisk
		}
		for _, b := range c.Written {
			w.Store += int64(bits.OnesCount8(b))
		}
		yield(w)
		return nil
	})
}

func (t interval) countPool(ctx context.Context, s logical.Store, counted *slotSet, yield func(written)) error {
	return s.MapChanges(ctx, t.from, t.to, 0, func(old, now *logical.Page) error {
		w := written{ino: now.VDisk}
		for i, p := range &now.Pointers {
			w.zeros += int64(p.Zeros.Count())
			if p.Mask != 0 && p.Ref != old.Pointers[i].Ref && counted.add(p.Ref) {
				w.Pool += int64(p.Stored)
			}
		}
		yield(w)
		return nil
	})
}

// history returns the empty store, the snapshots before now, and now.
func history(ctx context.Context, s logical.Store, now blockstore.View) ([]blockstore.View, error) {
	snapshots, err := s.Snapshots(ctx)
	views := []blockstore.View{0}
	for _, snapshot := range snapshots {
		if now == blockstore.Live || snapshot.View < now {
			views = append(views, snapshot.View)
		}
	}
	return append(views, now), err
}

// Freed returns what the removal of some snapshots would free. now stands for the current state: a newer snapshot, or
// blockstore.Live, which is exact only while nothing writes.
func Freed(ctx context.Context, s logical.Store, removed []blockstore.View, now blockstore.View) (Blocks, error) {
	views, err := history(ctx, s, now)
	if err != nil {
		return Blocks{}, err
	}
	kept := slices.DeleteFunc(slices.Clone(views), func(v blockstore.View) bool { return slices.Contains(removed, v) })
	terms := append(sequence(views, 1), sequence(kept, -1)...)
	if revived, err := wasRevivedAfter(ctx, s, views[1]); err != nil {
		return Blocks{}, err
	} else if !revived { // each slot enters once, so only the neighbours of the removed snapshots matter
		terms = withoutOpposites(terms)
	}
	var sum Blocks
	err = count(ctx, s, terms, func(t interval, w written) {
		sum.Store += t.sign * w.Store
		sum.Pool += t.sign * w.Pool
	})
	return Blocks{max(0, sum.Store), max(0, sum.Pool)}, err
}

// wasRevivedAfter reports whether a slot may have been revived after a view.
func wasRevivedAfter(ctx context.Context, s logical.Store, v blockstore.View) (bool, error) {
	if s.LastRevival == nil {
		return s.Pool != nil, nil
	}
	index, err := flow.Fetch(ctx, s.LastRevival)
	return index > uint64(v), err
}
