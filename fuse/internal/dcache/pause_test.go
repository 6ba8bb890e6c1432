package dcache

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestQueuedDuringPause: a request that was queued during a pause is older than the drops right after the pause.
func TestQueuedDuringPause(t *testing.T) { synctest.Test(t, testQueuedDuringPause) }

func testQueuedDuringPause(t *testing.T) {
	l := NewRegistry()
	l.Heartbeat()
	l.drop(5) // by the session's end, before anybody noticed the stop
	l.pauseEnded()
	l.drop(6)
	l.Heartbeat()
	mark, since := l.Begin(), time.Now()
	for ino, want := range map[uint64]bool{5: true, 6: true, 7: false} {
		if l.RefuseShortRead(Read{Mark: mark, Ino: ino, Since: since, IsOnePage: true}) != want {
			t.Errorf("inode %d: to be asked again is %v, want %v", ino, !want, want)
		}
	}
	l.pause.end = l.pause.end.Add(-queuedFor)
	l.refused = map[uint64]time.Time{}
	if l.RefuseShortRead(Read{Mark: mark, Ino: 6, Since: since, IsOnePage: true}) {
		t.Error("a request that came long after the stop counts as one that waited for its end")
	}
	l.End(mark)
	l.Heartbeat()
	if len(l.dropped) > 0 || len(l.active) != 1 {
		t.Errorf("%d drops are remembered, for %d marks", len(l.dropped), len(l.active))
	}
}

// A task whose GETATTR has waited through the pause sends its READ after the drops of the wake.
func TestReadThatFollowsThePauseIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRegistry()
		r.Heartbeat()
		r.pauseEnded()
		r.drop(5)
		r.SizeReplied(7)
		isRefused := func() bool {
			return r.RefuseShortRead(Read{Ino: 5, PID: 7, Mark: r.Begin(), Since: time.Now(), IsOnePage: true})
		}
		if isRefused() {
			t.Error("a READ was refused for a drop before it was sent")
		}
		r.drop(5)
		if !isRefused() {
			t.Error("a READ was served although a drop may have overtaken it")
		}
	})
}

// countingKernel has only inode 5.
type countingKernel struct {
	Kernel
	invalidations [7]atomic.Int32
}

func (k *countingKernel) InvalidateInode(ino uint64, _, _ int64) bool {
	k.invalidations[ino].Add(1)
	return ino == 5
}

func TestResumeRepeatsOnlyForUnknownInodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &countingKernel{}
		c := New(NewRegistry(), k, nil, nil)
		c.AttrTimeout(c.Begin(), 5, time.Hour)
		c.AttrTimeout(c.Begin(), 6, time.Hour)
		c.ResumeAfterStop(time.Now().Add(-time.Second))
		time.Sleep(time.Second)
		if known, unknown := k.invalidations[5].Load(), k.invalidations[6].Load(); known != 1 || unknown < 3 {
			t.Errorf("%d invalidations of the known inode, and %d of the unknown one", known, unknown)
		}
	})
}
