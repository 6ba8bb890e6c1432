package locality

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const (
	testTrip      = 20 * time.Millisecond
	testBudgetMax = 2048
	cacheInodes   = 8 * testBudgetMax
)

// fakeTree is a tree behind a link, in virtual time. Directory n has the subdirectories n*width+1 and following. Their
// names are in the reverse order of their cookies.
type fakeTree struct {
	Walks
	width, dirs, entries int
	batchTime            time.Duration
	isReading            bool

	pending        []*Batch
	fetched        map[uint64]bool // and not listed yet
	leadMax, waits int
}

func newFakeTree(width, dirs, entries int) *fakeTree {
	f := &fakeTree{width: width, dirs: dirs, entries: entries, batchTime: testTrip, fetched: map[uint64]bool{}}
	f.BudgetMax = testBudgetMax
	f.IsReading = func() bool { return f.isReading }
	f.Start = func(b *Batch) {
		f.pending = append(f.pending, b)
		for _, d := range b.Dirs {
			f.fetched[d.Ino] = true
		}
		f.leadMax = max(f.leadMax, len(f.fetched)*entries)
	}
	return f
}

func (f *fakeTree) subdirs(dir uint64) (list []Subdir) {
	for i := range uint64(f.width) {
		if ino := dir*uint64(f.width) + 1 + i; ino < uint64(f.dirs) {
			list = append(list, Subdir{Ino: ino, Cookie: 1 + i, Name: fmt.Sprint(999_999 - i), Entries: f.entries})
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
		for _, d := range b.Dirs {
			f.Found(d.Ino, f.subdirs(d.Ino))
		}
		close(b.done)
		f.Finished(b)
	}
}

func (f *fakeTree) list(dir uint64) {
	f.Listing(dir, f.entries)
	if b := f.Use(dir, Attrs); b == nil || b.IsRunning() {
		f.waits++
		f.pass(f.batchTime)
	}
	f.Found(dir, f.subdirs(dir))
	delete(f.fetched, dir)
	f.pass(time.Duration(f.entries) * 50 * time.Microsecond)
}

func (f *fakeTree) walk(dir uint64, o order) {
	f.list(dir)
	for _, sub := range slices.SortedFunc(slices.Values(f.subdirs(dir)), o.compare) {
		f.walk(sub.Ino, o)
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
			if (f.leadMax > 0) != c.isWalk || f.leadMax > testBudgetMax {
				t.Errorf("%s: %d inodes were fetched", name, f.leadMax)
			}
		})
	}
}

func TestWalkYieldsOnASlowLink(t *testing.T) {
	for isReading, want := range map[bool]int{true: 0, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeTree(10, 20_000, 50)
			f.batchTime = slowBatch
			f.isReading = isReading
			for dir := range uint64(walkListings) {
				f.list(dir)
			}
			if len(f.pending) != want {
				t.Errorf("a program reads: %v; %d batches run, want %d", isReading, len(f.pending), want)
			}
		})
	}
}
