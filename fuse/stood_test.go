package fuse

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestAskedBeforeAStop: a request that waited in the kernel's queue while this process stood still was asked before what was dropped right after that.
func TestAskedBeforeAStop(t *testing.T) { synctest.Test(t, testAskedBeforeAStop) }

func testAskedBeforeAStop(t *testing.T) {
	l := newLedger()
	l.runs()
	l.drop(5) // by the session's end, before anybody noticed the stop
	l.lost()
	l.drop(6)
	l.runs()
	mark, since := l.begin(), time.Now()
	for ino, want := range map[uint64]bool{5: true, 6: true, 7: false} {
		if l.askAgain(mark, ino, since, true) != want {
			t.Errorf("inode %d: to be asked again is %v, want %v", ino, !want, want)
		}
	}
	l.stood.until = l.stood.until.Add(-queuedFor)
	l.asked = map[uint64]time.Time{}
	if l.askAgain(mark, 6, since, true) {
		t.Error("a request that came long after the stop counts as one that waited for its end")
	}
	l.end(mark)
	l.runs()
	if len(l.dropped) > 0 || len(l.active) != 1 {
		t.Errorf("%d drops are remembered, for %d marks", len(l.dropped), len(l.active))
	}
}
