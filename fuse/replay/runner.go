package replay

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fuse/replay/helper"
	"dfs/internal/base/retry"
)

const (
	// hungSeconds is the time after which a helper is replaced that neither answers nor waits for the mount.
	hungSeconds = 5
	// restartPause is the least time between two starts of a helper.
	restartPause = time.Second
	// unmountPause is how long no call begins after PrepareUnmount, so that the helper does not keep the mount busy.
	unmountPause = 3 * time.Second
	// exitWait bounds an unmount's wait for the helper to end.
	exitWait = time.Second
	// yieldWait bounds Yield's wait for the helper's call to end. No call begins for yieldPause after that.
	yieldWait  = 250 * time.Millisecond
	yieldPause = 50 * time.Millisecond
)

// runner makes calls through the helper, one at a time.
type runner struct {
	args    []string
	stage   *Stage
	log     *slog.Logger
	process atomic.Pointer[helper.Process]

	// These belong to Replayer.Run.
	started time.Time
	entered [2]uint64 // the directories that the helper has open

	mu          sync.Mutex
	pausedUntil time.Time
	current     *runningCall
}

type runningCall struct {
	dirs []uint64 // whose locks the call takes in the kernel
	done chan struct{}
}

// IsHelper reports whether a request comes from the helper.
func (r *runner) IsHelper(thread uint32) bool {
	p := r.process.Load()
	return p != nil && thread != 0 && p.Thread() == thread
}

func (r *runner) ensureHelper(ctx context.Context) error {
	if p := r.process.Load(); p != nil && p.Thread() != 0 {
		return nil
	}
	r.entered = [2]uint64{}
	if err := retry.Sleep(ctx, time.Until(r.started.Add(restartPause))); err != nil {
		return err
	}
	r.started = time.Now()
	p, err := helper.Start(r.args)
	if err == nil {
		r.process.Store(p)
	}
	return err
}

// call makes a call whose requests are answered from s.
func (r *runner) call(ctx context.Context, call helper.Call, s *script) error {
	running := &runningCall{done: make(chan struct{})}
	switch call.Op {
	case helper.Rename:
		running.dirs = slices.Clone(r.entered[:])
	case helper.Create, helper.Mkdir, helper.Unlink, helper.Rmdir:
		running.dirs = []uint64{r.entered[0]}
	default:
	}
	for pause := r.begin(running); pause > 0; pause = r.begin(running) {
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
	defer r.end()
	r.stage.begin(s)
	defer r.stage.end()
	return r.process.Load().Do(call)
}

// begin makes c the current call, or returns the rest of a pause.
func (r *runner) begin(c *runningCall) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	pause := time.Until(r.pausedUntil)
	if pause <= 0 {
		r.current = c
	}
	return pause
}

func (r *runner) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.current.done)
	r.current = nil
}

// leave makes the helper close its descriptors, which would keep the mount busy.
func (r *runner) leave(ctx context.Context) {
	if r.entered != [2]uint64{} {
		r.entered = [2]uint64{}
		_ = r.call(ctx, helper.Call{Op: helper.Leave}, &script{}) // a helper that has ended has none open
	}
}

// pause begins no call for d. It returns the current call, if any.
func (r *runner) pause(d time.Duration) *runningCall {
	r.mu.Lock()
	defer r.mu.Unlock()
	if until := time.Now().Add(d); until.After(r.pausedUntil) {
		r.pausedUntil = until
	}
	return r.current
}

// Yield keeps the helper out of the way of a LOOKUP in dir that has found a moved directory:
//
//  1. The kernel still has that directory below its old parent, and moves the entry when it gets the reply.
//  2. __d_unalias only tries to take the old parent's lock and the rename lock. A replay may hold either.
//  3. The program's call would fail with ESTALE.
//
// A call that changes dir waits for the LOOKUP. The kernel's one retry then comes after that call.
func (r *runner) Yield(ctx context.Context, dir uint64) {
	defer r.pause(yieldPause)
	for range yieldWait / (yieldPause / 2) {
		c := r.pause(yieldPause)
		if c == nil || slices.Contains(c.dirs, dir) {
			return
		}
		select {
		case <-c.done:
		case <-time.After(yieldPause / 2):
		case <-ctx.Done():
			return
		}
	}
}

// PrepareUnmount returns when the helper has left the mount. If no unmount follows, the replay continues after a pause.
func (r *runner) PrepareUnmount() {
	r.pause(unmountPause)
	if p := r.process.Load(); p != nil {
		p.Kill()
		select {
		case <-p.Ended():
		case <-time.After(exitWait):
		}
	}
}

func (r *runner) kill() {
	if p := r.process.Load(); p != nil {
		p.Kill()
	}
}

// killWhenHung counts ticks instead of time, so that a pause of this process is not held against the helper.
func (r *runner) killWhenHung(ctx context.Context) {
	defer r.kill()
	var last *runningCall
	for seconds := 0; retry.Sleep(ctx, time.Second) == nil; {
		c := r.pause(0)
		seconds++
		if c == nil || c != last || r.stage.isServing() {
			seconds = 0
		}
		last = c
		if seconds == hungSeconds {
			r.log.Warn("the helper process for inotify does not answer; replacing it")
			r.kill()
		}
	}
}
