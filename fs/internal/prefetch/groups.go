package prefetch

import (
	"math/bits"
	"slices"
	"sync"
	"time"

	"dfs/fs/layout"
)

const (
	// RangeInodes is the size of a range.
	RangeInodes = 128
	// sliceBuckets is the largest number of hash buckets in a slice.
	sliceBuckets = 4
	// cookieEnd is the end of a directory's last slice.
	cookieEnd = 1 << 62

	missesKept  = 8
	batchesKept = 32
	// groupsAhead is how many groups rule 2 fetches.
	groupsAhead = 2
	// Rule 2 applies when one part in usedPart of a batch has been used, and at least usedMin inodes.
	usedPart, usedMin = 4, 8
	// takeoverMisses is the number of misses in rule 3.
	takeoverMisses = 4
	// mixedBatches is the number of batches in rule 4.
	mixedBatches = 3
	// rangesKept bounds the ranges that rule 4 follows. The cache must hold them all.
	rangesKept = 96
	// refetchAfter is the least time between two batches of one group. It limits the cost of groups that other mounts hold.
	refetchAfter = time.Second
)

// place says where an inode is. dir is 0 if its directory is not known.
type place struct{ ino, dir, cookie uint64 }

// group is the cookies [from, to) of a directory, or the inode numbers [from, to) if dir is 0.
type group struct{ dir, from, to uint64 }

func (g group) has(p place) bool {
	if g.dir == 0 {
		return g.from <= p.ino && p.ino < g.to
	}
	return g.dir == p.dir && g.from <= p.cookie && p.cookie < g.to
}

func (g group) next() group { return group{g.dir, g.to, 2*g.to - g.from} }

// aligned returns the group around position whose width is the largest power of two up to width.
func aligned(dir, position, width uint64) group {
	width = 1 << (bits.Len64(width|1) - 1)
	from := position &^ (width - 1)
	return group{dir, from, from + width}
}

// groups fetches the neighbours of the inodes in use, outside the directories that a walk fetches.
//
// Every inode belongs to two groups. Its range is a run of consecutive inode numbers, which holds files that were
// created together. Its slice is an interval of its directory's cookies, which holds files that are listed together.
// A small directory is a single slice. Four rules start a batch, which fetches one group:
//
//  1. Two of the recent cache misses lie in one group. Their order does not matter.
//  2. A quarter of a batch has been used. The groups after it are then fetched before they are missed.
//  3. Four more files of a group are missed after its batch, so another mount holds their locks. The group is then
//     fetched again as a takeover, which may revoke locks. Rule 2 continues a takeover by one group.
//  4. Three batches of directories have had to read inodes of one range. So those were filled in turn, and the range also
//     holds the files of the next ones. One read of the range costs less than a read for each of its inodes.
//
// Rules 1 to 3 apply to each [Need] separately, and rule 4 only to [Attrs]. So a program that only calls stat fetches
// no data and no exclusive lock.
type groups struct {
	budget *Budget
	run    func(*Batch) // must not block or call back

	mu      sync.Mutex
	misses  [needs][missesKept]place // newest first
	batches [batchesKept]*Batch      // newest first
	readers map[group]int            // by range: the batches that have read inodes of it
}

// hit records an access to a cached inode.
func (gs *groups) hit(hints *Hints, need Need) {
	if hints.unused[need].Load() == nil {
		return
	}
	b := hints.unused[need].Swap(nil)
	if b == nil || b.used.Add(1) != max(b.size.Load()/usedPart, usedMin) {
		return
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := b.group
	for range groupsAhead {
		g = g.next()
		if g.from >= cookieEnd || !gs.hasRoom() {
			return
		}
		gs.start(g, need, b.takeover)
		if b.takeover {
			return
		}
	}
}

// hasRoom reports whether the budget allows a batch that no program waits for.
func (gs *groups) hasRoom() bool {
	_, free := gs.budget.room()
	return free > 0
}

// miss records an access to an inode that is not cached. dir is its directory, or nil. miss returns a running batch that
// covers the inode, or nil.
func (gs *groups) miss(p place, dir *layout.Inode, need Need) *Batch {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	for _, b := range gs.batches {
		if b.isRunning() && (b.need == need || need == Attrs) && b.group.has(p) {
			return b
		}
	}
	var sliceWidth uint64
	if dir != nil {
		sliceWidth = sliceBuckets * min(layout.OpenDir(dir, nil).BucketWidth(), cookieEnd/sliceBuckets)
	}
	byNumber, slice := aligned(0, p.ino, RangeInodes), aligned(p.dir, p.cookie, sliceWidth)
	var inRange, inSlice bool
	recent := &gs.misses[need]
	for _, q := range recent {
		switch {
		case q.ino == 0 || q.ino == p.ino:
		case q.ino == p.dir: // the steps of one path say nothing about their neighbours
		case p.dir != 0 && slice.has(q): // explains the miss without fetching the files of other directories
			inSlice = true
		case byNumber.has(q):
			inRange = true
		}
	}
	var b *Batch
	if !slices.Contains(recent[:], p) { // a file that keeps moving between mounts counts once
		copy(recent[1:], recent[:])
		recent[0] = p
		b = gs.takeOver(p, need)
	}
	if inRange && b == nil {
		b = gs.start(byNumber, need, false)
	}
	if inSlice && b == nil {
		b = gs.start(slice, need, false)
	}
	return b
}

// read applies rule 4 after b has read the given inodes, which are in ascending order.
func (gs *groups) read(b *Batch, nodes []Node) {
	if b.isRange() || b.need != Attrs || b.takeover {
		return
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	var g group
	for _, n := range nodes {
		ino := inoOf(n)
		if g.has(place{ino: ino}) {
			continue
		}
		g = aligned(0, ino, RangeInodes)
		if gs.readers == nil || gs.readers[g] == 0 && len(gs.readers) == rangesKept {
			gs.readers = map[group]int{}
		}
		gs.readers[g]++
		if gs.readers[g] >= mixedBatches && gs.hasRoom() && gs.start(g, Attrs, false) != nil {
			gs.readers[g] = 1
		}
	}
}

// takeOver applies rule 3 to a miss.
func (gs *groups) takeOver(p place, need Need) *Batch {
	for _, b := range gs.batches {
		if b != nil && b.need == need && b.group.has(p) && time.Since(b.started) < refetchAfter {
			if b.missed++; b.missed == takeoverMisses {
				return gs.start(b.group, need, true)
			}
		}
	}
	return nil
}

// start returns a new batch, or nil if the group was fetched recently or too many batches are running.
func (gs *groups) start(g group, need Need, takeover bool) *Batch {
	var after *Batch
	for _, b := range gs.batches {
		if b == nil {
			break
		}
		if b.group == g && b.need == need && (b.takeover || !takeover) && time.Since(b.started) < refetchAfter {
			return nil
		}
		if b.group == g && b.isRunning() {
			after = b
		}
	}
	if oldest := gs.batches[batchesKept-1]; gs.budget.batches.Load() >= runningMax || oldest.isRunning() {
		return nil
	}
	b := &Batch{group: g, need: need, takeover: takeover, after: after}
	if g.dir != 0 {
		b.dirs = []subdir{{ino: g.dir}}
	}
	b.begin(gs.budget, RangeInodes)
	copy(gs.batches[1:], gs.batches[:])
	gs.batches[0] = b
	gs.run(b)
	return b
}
