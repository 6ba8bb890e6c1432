// Package diskuse says which directories and snapshots take a cluster's space.
//
// It counts blocks in the store's chunk map, and slots in the files' maps. It reads no file's inode or contents. It
// visits a chunk once for all snapshots. For a directory other than the root, it visits only the chunks of that tree.
//
// What a sequence of views holds is all that was written from each of them to the next. A slot that a restore has
// revived enters the sequence more than once, and counts once. What only some views hold is the difference between the
// sequences with and without them.
package diskuse

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/flow"
	"dfs/pool/slot"
	"dfs/wal"
)

// readsAtOnce bounds the reads of map pages that run in parallel.
const readsAtOnce = 4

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

// slotSet is the slots that a sequence has counted.
type slotSet map[slot.SegmentID]*[slot.SetBytesMax]byte

// add reports whether the slot is new.
func (s slotSet) add(r slot.Ref) bool {
	if s[r.Segment] == nil {
		s[r.Segment] = new([slot.SetBytesMax]byte)
	}
	bitmap, bit := s[r.Segment], byte(1)<<(r.Slot%8)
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

// countStore calls add for what a change has written to the store.
func countStore(t interval, c blockstore.Change, add func(interval, written)) {
	var w written
	switch layout.KindOfVDisk(c.VDisk) {
	case layout.VDiskTable:
		for _, ino := range logical.InodesIn(c.Span(), c.Written) {
			add(t, written{ino: ino, Store: 1})
		}
		return
	case layout.VDiskInode:
		w.ino = c.VDisk
	}
	for _, b := range c.Written {
		w.Store += int64(bits.OnesCount8(b))
	}
	add(t, w)
}

// countPool calls add for what each term has written to the pool through its map pages. The calls do not overlap. A slot
// counts once for each sign.
func countPool(ctx context.Context, s logical.Store, terms []interval, mapPages [][]wal.Addr,
	add func(interval, written),
) error {
	var mu sync.Mutex
	counted := map[int64]slotSet{-1: {}, 0: {}, 1: {}}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for i, t := range terms {
		g.Go(func() error {
			return s.PageVersions(ctx, t.from, t.to, mapPages[i], func(old, now *logical.Page) error {
				mu.Lock()
				defer mu.Unlock()
				add(t, countPage(old, now, counted[t.sign]))
				return nil
			})
		})
	}
	return g.Wait()
}

func countPage(old, now *logical.Page, counted slotSet) written {
	w := written{ino: now.VDisk}
	for i, p := range &now.Pointers {
		w.zeros += int64(p.Zeros.Count())
		if p.Mask != 0 && p.Ref != old.Pointers[i].Ref && counted.add(p.Ref) {
			w.Pool += int64(p.Stored)
		}
	}
	return w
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
	add := func(t interval, w written) {
		sum.Store += t.sign * w.Store
		sum.Pool += t.sign * w.Pool
	}
	mapPages, err := listChanges(ctx, s, terms, nil, func(c blockstore.IntervalChange) {
		countStore(terms[c.Interval], c.Change, add)
	})
	if err != nil {
		return Blocks{}, err
	}
	err = countPool(ctx, s, terms, mapPages, add)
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
