package disk

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/runtimer"
)

// HangAfter is how long a call may take before its disk counts as hanging. A sleeping disk needs up to 20 s to spin up.
const HangAfter = 30 * time.Second

// callsMax bounds the threads and buffers that a hanging disk can hold.
const callsMax = 32

// HangError returns the error for a disk that does not reply.
func HangError(path string) error {
	return errors.New(errors.KindUnavailable, "the disk at %s hangs; check its cable and its power, and see dmesg",
		escape.ShellWord(path))
}

// watchdog runs a disk's calls, and releases their callers when the disk hangs.
type watchdog struct {
	hangAfter time.Duration
	hangErr   error
	places    chan struct{}
	calls     sync.WaitGroup

	mu               sync.Mutex
	stopped          bool
	running, overdue int
	hung             chan struct{} // closed while a call is overdue
	busy             time.Duration // up to counted
	counted          time.Time
}

func newWatchdog(path string) *watchdog {
	return &watchdog{hangAfter: HangAfter, hangErr: HangError(path),
		places: make(chan struct{}, callsMax), hung: make(chan struct{})}
}

// Waiting says how a caller waits for the disk.
type Waiting uint8

const (
	// Cancelable runs a call on another goroutine, so the caller can leave a hanging disk behind.
	Cancelable Waiting = iota
	// Blocking runs a call on the caller's goroutine, which saves two wake-ups. A call that has begun then returns only
	// when the disk replies.
	Blocking
)

// run calls f on another goroutine. After an error f may still be running, so the caller must not touch what f uses.
func (w *watchdog) run(ctx context.Context, f func() error) error { return w.runAs(ctx, Cancelable, f) }

func (w *watchdog) runAs(ctx context.Context, wait Waiting, f func() error) error {
	w.mu.Lock()
	hung := w.hung
	w.mu.Unlock()
	if chans.Closed(hung) {
		return w.hangErr
	}
	done, places := make(chan error, 1), w.places
	for ctx.Err() == nil {
		select {
		case places <- struct{}{}:
			if wait == Blocking {
				return w.watch(f)
			}
			places = nil
			go func() { done <- w.watch(f) }()
		case err := <-done:
			return err
		case <-hung:
			return w.hangErr
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (w *watchdog) watch(f func() error) error {
	defer func() { <-w.places }()
	if !w.begin() {
		return errors.New(errors.KindUnavailable, "the pool disk is closed")
	}
	defer w.calls.Done()
	timer := runtimer.AfterFunc(w.hangAfter, func() { w.addOverdue(1) })
	err := f()
	if !timer.Stop() {
		w.addOverdue(-1)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addRunning(-1)
	return err
}

func (w *watchdog) begin() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stopped {
		w.calls.Add(1)
		w.addRunning(1)
	}
	return !w.stopped
}

// addRunning needs mu.
func (w *watchdog) addRunning(delta int) {
	now := time.Now()
	if w.running > 0 {
		w.busy += now.Sub(w.counted)
	}
	w.running, w.counted = w.running+delta, now
}

func (w *watchdog) addOverdue(delta int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.overdue += delta
	if hung := chans.Closed(w.hung); w.overdue > 0 && !hung {
		close(w.hung)
	} else if w.overdue <= 0 && hung {
		w.hung = make(chan struct{})
	}
}

func (w *watchdog) load() (hanging bool, busy time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addRunning(0)
	return w.overdue > 0, w.busy
}

// stop refuses further calls. It returns false if it has been called before.
func (w *watchdog) stop() (first bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first, w.stopped = !w.stopped, true
	return first
}
