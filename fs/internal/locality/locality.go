// Package locality decides which inodes a file server prefetches. It does no I/O.
//
// Every inode belongs to two groups. Its range is a run of consecutive inode numbers, which holds files that were
// created together. Its slice is an interval of its directory's cookies, which holds files that are listed together.
// A small directory is a single slice. Five rules start a batch, which fetches one group:
//
//  1. Two of the recent cache misses lie in one group. Their order does not matter.
//  2. A quarter of a batch has been used. The groups after it are then fetched before they are missed.
//  3. Four more files of a group are missed after its batch, so another mount holds their locks. The group is then
//     fetched again as a takeover, which may revoke locks. Rule 2 continues a takeover by one group.
//  4. Three slices have had to read inodes of one range. So their directories were filled in turn, and the range also
//     holds the files of the next ones. One read of the range costs less than a read for each of its inodes.
//  5. A quarter of a batch of exclusive locks has been used, as by rm -r. The program will probably also change the
//     files that it lists next. So the next four batches of rule 1 take exclusive locks in place of shared ones.
//
// Rules 1 to 3 apply to each [Need] separately, and rule 4 only to [Attrs]. So a program that only calls stat fetches
// no data and no exclusive lock.
//
// Behind a far link, [Walks] takes the place of these rules in the small directories of a tree that a program walks.
// Rule 4 is then off, because it spends bytes to save seeks.
package locality

import (
	"context"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/progress"
)

const (
	// RangeInodes is the size of a range.
	RangeInodes = 128
	// GroupMax is the largest number of inodes in a batch.
	GroupMax = 256
	// RunningMax bounds the batches in progress.
	RunningMax = 8
	// MixedInodesMax is the most inodes that rule 4 fetches for one set of directories. The cache must hold them.
	MixedInodesMax = rangesKept * RangeInodes
	// CookieEnd is the end of a directory's last slice.
	CookieEnd = 1 << 62

	missesKept  = 8
	batchesKept = 32
	// groupsAhead is how many groups rule 2 fetches.
	groupsAhead = 2
	// Rule 2 applies when one part in usedPart of a batch has been used, and at least usedMin inodes.
	usedPart, usedMin = 4, 8
	// takeoverMisses is the number of misses in rule 3.
	takeoverMisses = 4
	// mixedSlices is the number of slices in rule 4.
	mixedSlices = 3
	// rangesKept bounds the ranges whose slices are counted. Slices that spread over more ranges never meet rule 4.
	rangesKept = 96
	// promotionsMax is the number of batches in rule 5.
	promotionsMax = 4
	// refetchAfter is the least time between two batches of one group. It limits the cost of groups that other mounts hold.
	refetchAfter = time.Second
	// waitMax is how long after its start a batch is waited for. It may be stuck on a block that the waiter does not need.
	waitMax = 250 * time.Millisecond
	// movingWaitMax replaces waitMax while the batch is arriving, because the waiter would fetch its file a second time.
	movingWaitMax = 4 * progress.WindowTime
)

// Need is what an operation needs of an inode.
type Need uint8

// The needs. Data and Exclusive include Attrs.
const (
	Attrs     Need = iota // the shared lock and the inode
	Data                  // the content of a small file
	Exclusive             // the exclusive lock
	needs
)

// Place says where an inode is. Dir is 0 if its directory is not known.
type Place struct{ Ino, Dir, Cookie uint64 }

// Group is the cookies [From, To) of a directory, or the inode numbers [From, To) if Dir is 0.
type Group struct{ Dir, From, To uint64 }

func (g Group) has(p Place) bool {
	if g.Dir == 0 {
		return g.From <= p.Ino && p.Ino < g.To
	}
	return g.Dir == p.Dir && g.From <= p.Cookie && p.Cookie < g.To
}

func (g Group) next() Group { return Group{g.Dir, g.To, 2*g.To - g.From} }

// aligned returns the group around position whose width is the largest power of two up to width.
func aligned(dir, position, width uint64) Group {
	width = 1 << (bits.Len64(width|1) - 1)
	from := position &^ (width - 1)
	return Group{dir, from, from + width}
}

// Batch is the prefetch of one group, or of some directories of a walk, for one need.
type Batch struct {
	Group Group
	Dirs  []Subdir
	Need  Need
	// Takeover allows the batch to revoke locks. Other batches take only free ones.
	Takeover bool
	// Patience is how long after its start the batch is waited for. Start may raise it.
	Patience time.Duration

	started    time.Time
	meter      progress.Meter
	after      *Batch // a running batch of the same group, or nil
	done       chan struct{}
	size, used atomic.Int32
	missed     int    // files of the group that were missed after the batch; guarded by Tracker.mu
	flight     flight // of a walk's batch
}

func newBatch(need Need) *Batch {
	return &Batch{Need: need, Patience: waitMax, started: time.Now(), done: make(chan struct{})}
}

// Wait returns when the batch has finished or is overdue, or when ctx ends. b may be nil.
func (b *Batch) Wait(ctx context.Context) {
	if !b.IsRunning() {
		return
	}
	overdue := time.NewTimer(b.Patience - time.Since(b.started))
	defer overdue.Stop()
	for {
		select {
		case <-b.done:
			return
		case <-ctx.Done():
			return
		case <-overdue.C:
		}
		if waited := time.Since(b.started); waited >= min(b.Patience+b.meter.Excused(), movingWaitMax) {
			return
		}
		overdue.Reset(progress.Tick)
	}
}

func (b *Batch) finished() bool { return chans.Closed(b.done) }

// IsRunning reports whether the batch may still bring something. b may be nil.
func (b *Batch) IsRunning() bool { return b != nil && !b.finished() }

// Attach returns the context for Run and its reads.
func (b *Batch) Attach(ctx context.Context) context.Context { return b.meter.Attach(ctx) }

// Run calls fetch and finishes the batch. It first waits for an earlier batch of the group, which reads the same inodes.
func (b *Batch) Run(ctx context.Context, fetch func()) {
	defer close(b.done)
	b.after.Wait(ctx)
	b.after = nil
	fetch()
}

// Marks is the state that is kept with each cached inode.
type Marks struct {
	unused      [needs]atomic.Pointer[Batch] // the batch that brought the inode, until its first use
	dir, cookie atomic.Uint64
}

// Brought records that b has made the inode ready for b's need.
func (m *Marks) Brought(b *Batch) {
	b.size.Add(1)
	m.unused[b.Need].Store(b)
}

// SetPlace records where the inode was found.
func (m *Marks) SetPlace(p Place) {
	if m.cookie.Load() != p.Cookie {
		m.dir.Store(p.Dir)
		m.cookie.Store(p.Cookie)
	}
}

// Place returns where the inode was last found.
func (m *Marks) Place(ino uint64) Place { return Place{ino, m.dir.Load(), m.cookie.Load()} }

// Tracker applies the rules to the accesses of one session.
type Tracker struct {
	// Start must have the batch run in the background. It must not block or call the Tracker.
	Start func(*Batch)

	mu      sync.Mutex
	misses  [needs][missesKept]Place // newest first
	batches [batchesKept]*Batch      // newest first
	readers map[Group]int            // by range: the slices that have read inodes of it
	// promotions is how many more batches rule 5 makes exclusive.
	promotions int
}

// Hit records an access to a cached inode.
func (t *Tracker) Hit(m *Marks, need Need) {
	if m.unused[need].Load() == nil {
		return
	}
	b := m.unused[need].Swap(nil)
	if b == nil || b.used.Add(1) != max(b.size.Load()/usedPart, usedMin) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if need == Exclusive {
		t.promotions = promotionsMax
	}
	g := b.Group
	for range groupsAhead {
		if g = g.next(); g.From >= CookieEnd {
			return
		}
		if t.start(g, need, b.Takeover); b.Takeover {
			return
		}
	}
}

// Miss records an access to an inode that is not cached. sliceWidth is about how many cookies a slice of its directory
// spans. It returns a running batch that covers the inode, or nil.
func (t *Tracker) Miss(p Place, sliceWidth uint64, need Need) *Batch {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.batches {
		if b != nil && (b.Need == need || need == Attrs) && b.Group.has(p) && !b.finished() {
			return b
		}
	}
	byNumber, slice := aligned(0, p.Ino, RangeInodes), aligned(p.Dir, p.Cookie, sliceWidth)
	var inRange, inSlice bool
	recent := &t.misses[need]
	for _, q := range recent {
		switch {
		case q.Ino == 0 || q.Ino == p.Ino:
		case q.Ino == p.Dir: // the steps of one path say nothing about their neighbours
		case p.Dir != 0 && slice.has(q): // explains the miss without fetching the files of other directories
			inSlice = true
		case byNumber.has(q):
			inRange = true
		}
	}
	var b *Batch
	if !slices.Contains(recent[:], p) { // a file that keeps moving between mounts counts once
		copy(recent[1:], recent[:])
		recent[0] = p
		b = t.takeOver(p, need)
	}
	if inRange && b == nil {
		b = t.startMissed(byNumber, need)
	}
	if inSlice && b == nil {
		b = t.startMissed(slice, need)
	}
	return b
}

// startMissed starts a batch of rule 1, and applies rule 5. An exclusive batch gets no lock that another mount shares.
// The next miss in its group then starts an ordinary batch.
func (t *Tracker) startMissed(g Group, need Need) *Batch {
	if need == Attrs && t.promotions > 0 {
		if b := t.start(g, Exclusive, false); b != nil {
			t.promotions--
			return b
		}
	}
	return t.start(g, need, false)
}

// Read applies rule 4 after b has read the given inodes, which are in ascending order.
func (t *Tracker) Read(b *Batch, inos []uint64) {
	if b.Group.Dir == 0 || b.Need != Attrs || b.Takeover {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var g Group
	for _, ino := range inos {
		if g.has(Place{Ino: ino}) {
			continue
		}
		g = aligned(0, ino, RangeInodes)
		if t.readers == nil || t.readers[g] == 0 && len(t.readers) == rangesKept {
			t.readers = map[Group]int{}
		}
		t.readers[g]++
		if t.readers[g] >= mixedSlices && t.start(g, Attrs, false) != nil {
			t.readers[g] = 1
		}
	}
}

// takeOver applies rule 3 to a miss.
func (t *Tracker) takeOver(p Place, need Need) *Batch {
	for _, b := range t.batches {
		if b != nil && b.Need == need && b.Group.has(p) && time.Since(b.started) < refetchAfter {
			if b.missed++; b.missed == takeoverMisses {
				return t.start(b.Group, need, true)
			}
		}
	}
	return nil
}

// start returns a new batch, or nil if the group was fetched recently or too many batches are running.
func (t *Tracker) start(g Group, need Need, takeover bool) *Batch {
	now, running := time.Now(), 0
	var after *Batch
	for _, b := range t.batches {
		if b == nil {
			break
		}
		if b.Group == g && b.Need == need && (b.Takeover || !takeover) && now.Sub(b.started) < refetchAfter {
			return nil
		}
		if !b.finished() {
			running++
			if b.Group == g {
				after = b
			}
		}
	}
	if oldest := t.batches[batchesKept-1]; running >= RunningMax || oldest != nil && !oldest.finished() {
		return nil
	}
	b := newBatch(need)
	b.Group = g
	b.Takeover = takeover
	b.after = after
	copy(t.batches[1:], t.batches[:])
	t.batches[0] = b
	t.Start(b)
	return b
}
