package prefetch

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const (
	testTrip    = 20 * time.Millisecond
	testLeadMax = 2048
	cacheInodes = 8 * testLeadMax
)

// fakeTree is a tree behind a link, in virtual time. Directory n has the subdirectories n*width+1 and following. Their
// names are in the reverse order of their cookies.
type fakeTree struct {
	walks
	width, dirs, entries int
	batchTime            time.Duration
	reads                bool

	pending        []*Batch
	fetched        map[uint64]bool // and not listed yet
	leadMax, waits int
}

func newFakeTree(width, dirs, entries int) *fakeTree {
	f := &fakeTree{width: width, dirs: dirs, entries: entries, batchTime: testTrip, fetched: map[uint64]bool{}}
	f.budget = budgetBehind(testTrip)
	f.walks.leadMax = testLeadMax
	f.isReading = func() bool { return f.reads }
	f.run = func(b *Batch) {
		f.pending = append(f.pending, b)
		for _, d := range b.dirs {
			f.fetched[d.ino] = true
		}
		f.leadMax = max(f.leadMax, len(f.fetched)*entries)
	}
	return f
}

func (f *fakeTree) subdirs(dir uint64) (list []subdir) {
	for i := range uint64(f.width) {
		if ino := dir*uint64(f.width) + 1 + i; ino < uint64(f.dirs) {
			list = append(list, subdir{ino: ino, cookie: 1 + i, name: fmt.Sprint(999_999 - i), entries: f.entries})
		}
	}
	return list
}

// pass lets time go by, and ends the batches that are due.
func (f *fakeTree) pass(d time.Duration) {
	time.Sleep(d)
	for len(f.pending) > 0 && time.Since(f.pending[0].started) >= f.batchTime {
		b := f.pending[0]
		f.pending = f.pending[1:]
		for _, d := range b.dirs {
			f.found(d.ino, f.subdirs(d.ino))
		}
		b.arrived(int64(len(b.dirs)*f.entries)*inodeBytesFirst, f.batchTime)
		b.finish(f.budget)
		f.advance(b.walk)
	}
}

func (f *fakeTree) list(dir uint64) {
	f.listing(dir, f.entries)
	if b := f.use(dir, Attrs, false); b == nil || b.isRunning() {
		f.waits++
		f.pass(f.batchTime)
	}
	f.found(dir, f.subdirs(dir))
	delete(f.fetched, dir)
	f.pass(time.Duration(f.entries) * 50 * time.Microsecond)
}

func (f *fakeTree) walk(dir uint64, o order) {
	f.list(dir)
	for _, sub := range slices.SortedFunc(slices.Values(f.subdirs(dir)), o.compare) {
		f.walk(sub.ino, o)
	}
}

func TestWalkOfAMillionFilesStaysWithinTheCache(t *testing.T) {
	for _, width := range []int{3, 10, 150} {
		for _, o := range []order{asListed, byName} {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeTree(width, 20_000, 50)
				f.walk(0, o)
				if f.leadMax > cacheInodes/2 || f.waits > f.dirs/20 || len(f.known) > listedKept {
					t.Errorf("width %d, order %d: a lead of %d inodes, %d waits, and %d directories are still known",
						width, o, f.leadMax, f.waits, len(f.known))
				}
			})
		}
	}
}

func TestWalkKnowsABoundedNumberOfDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeTree(3*directoriesMax, 1e6, 1)
		f.list(0)
		if len(f.known) != directoriesMax {
			t.Errorf("%d directories are known", len(f.known))
		}
	})
}

func TestOnlyQuickListingsInOneTreeAreAWalk(t *testing.T) {
	for name, c := range map[string]struct {
		dirs   []uint64
		pause  time.Duration
		isWalk bool
	}{
		"one directory again and again": {dirs: []uint64{0, 0, 0, 0}},
		"unrelated directories":         {dirs: []uint64{1, 2, 3, 4}},
		"a person":                      {dirs: []uint64{0, 1, 11, 111}, pause: walkPause},
		"a program that stops":          {dirs: []uint64{0, 1, 11}, isWalk: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeTree(10, 20_000, 50)
			for _, dir := range c.dirs {
				f.list(dir)
				f.pass(c.pause)
			}
			for len(f.pending) > 0 {
				f.pass(testTrip)
			}
			if (f.leadMax > 0) != c.isWalk || f.leadMax > testLeadMax {
				t.Errorf("%s: %d inodes were fetched", name, f.leadMax)
			}
		})
	}
}

func TestWalkYieldsOnASlowLink(t *testing.T) {
	for isReading, want := range map[bool]int{true: 0, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeTree(10, 20_000, 50)
			f.batchTime = time.Second / 2
			f.reads = isReading
			for dir := range uint64(walkListings) {
				f.list(dir)
			}
			if len(f.pending) != want {
				t.Errorf("a program reads: %v; %d batches run, want %d", isReading, len(f.pending), want)
			}
		})
	}
}
