package pagemem

import (
	"sync"
	"time"
)

// IdleTimer releases memory that has not been used for a period. The memory's lock guards the timer too: callers of
// Touch and Stop hold that lock.
type IdleTimer struct {
	Period  time.Duration
	Lock    sync.Locker
	Release func() // runs under Lock

	used  time.Time
	timer *time.Timer // nil when no release is pending
}

// Touch records a use of the memory.
func (t *IdleTimer) Touch() {
	t.used = time.Now()
	if t.timer == nil {
		t.timer = time.AfterFunc(t.Period, t.expire)
	}
}

// Stop cancels the pending release.
func (t *IdleTimer) Stop() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

func (t *IdleTimer) expire() {
	t.Lock.Lock()
	defer t.Lock.Unlock()
	switch left := t.Period - time.Since(t.used); {
	case t.timer == nil: // stopped while this call waited for the lock
	case left > 0:
		t.timer.Reset(left)
	default:
		t.timer = nil
		t.Release()
	}
}
