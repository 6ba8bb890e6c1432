// Package runtimer has the timer for watchdogs: it counts only the time in which this process runs.
//
// The monotonic clock goes on while a process is stopped, or while its container or virtual machine is paused. An
// ordinary timer then fires as soon as the process continues, before the watched call has had a chance to return.
package runtimer

import (
	"sync"
	"time"
)

// steps is the number of parts in which a Timer counts its time. A pause of any length counts as one part at most.
const steps = 30

// Timer is a pending call of a function. It is safe for concurrent use.
type Timer struct {
	step time.Duration

	mu        sync.Mutex
	timer     *time.Timer
	stepsLeft int // 0 once the Timer has fired or was stopped
}

// AfterFunc calls f on its own goroutine once this process has run for d.
func AfterFunc(d time.Duration, f func()) *Timer {
	t := &Timer{step: d / steps, stepsLeft: steps}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(t.step+d%steps, func() {
		if t.countStep() {
			f()
		}
	})
	return t
}

func (t *Timer) countStep() (wasLast bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stepsLeft == 0 {
		return false
	}
	t.stepsLeft--
	if t.stepsLeft > 0 {
		t.timer.Reset(t.step)
	}
	return t.stepsLeft == 0
}

// Stop prevents the call. It returns false if the Timer has already fired or been stopped.
func (t *Timer) Stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	wasPending := t.stepsLeft > 0
	t.stepsLeft = 0
	t.timer.Stop()
	return wasPending
}
