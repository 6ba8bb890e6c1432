package seglog

import (
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
)

// TestLargeCut: a cut of many segments leaves most to the background, or to the next start.
func TestLargeCut(t *testing.T) {
	const entries, size = 3 * usualSegments, testSegment / 2 // each has a segment
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			segments := func() int {
				names, _ := filepath.Glob(filepath.Join(dir, segPrefix+"*"))
				return len(names)
			}
			l := mustOpen(t, dir, still())
			appendN(t, l, 1, entries, 0, size)
			<-l.free.want
			if err := l.TruncateFront(entries); err != nil || segments() != entries-usualSegments {
				t.Fatalf("%d segments are left: %v", segments(), err)
			}
			if restart {
				l.Close()
				l = mustOpen(t, dir, still())
			}
			l.free.start(l)
			if synctest.Wait(); segments() != 1 {
				t.Errorf("restart %v: %d segments are left in the end", restart, segments())
			}
			bounds(t, l, entries, entries)
			check(t, l, entries, entries, 0, size)
		})
	}
}

// TestLongLogIsNotFilledForBulk: it is for small entries.
func TestLongLogIsNotFilledForBulk(t *testing.T) {
	o := still()
	o.SegmentBytes = 2 * bulkEntryBytes
	l := mustOpen(t, t.TempDir(), o)
	if appendN(t, l, 1, usualSegments+1, 0, bulkEntryBytes); len(l.free.want) != 0 {
		t.Error("a file is to be filled for large entries")
	}
	if appendN(t, l, usualSegments+2, usualSegments+5, 0, 100); len(l.free.want) == 0 {
		t.Error("no file is to be filled for small entries")
	}
}

// Large entries need no file of zeros even in a new log, and the segments that they have filled are recycled.
func TestBulkSegmentsAreRecycled(t *testing.T) {
	o := still()
	o.SegmentBytes = 4 * bulkEntryBytes
	dir := t.TempDir()
	l := mustOpen(t, dir, o)
	if appendN(t, l, 1, 7, 0, bulkEntryBytes); len(l.free.want) != 0 {
		t.Error("a file of zeros was requested for large entries")
	}
	var st syscall.Stat_t
	if err := syscall.Stat(filepath.Join(dir, l.segs[0].name), &st); err != nil || st.Blocks*512 < o.SegmentBytes {
		t.Errorf("a sealed segment has %d of %d bytes allocated: %v", st.Blocks*512, o.SegmentBytes, err)
	}
	if err := l.TruncateFront(7); err != nil || l.Stats().FreeSegments != 2 {
		t.Fatalf("%d free segments after the cut, want 2: %v", l.Stats().FreeSegments, err)
	}
	if appendN(t, l, 8, 9, 0, bulkEntryBytes); !l.active().filled {
		t.Error("the log does not continue in a recycled segment")
	}
	check(t, l, 7, 9, 0, bulkEntryBytes)
}
