package fuse

import (
	"context"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/sleep"
)

// This file ends the waits of requests before the machine sleeps. Otherwise:
//
//  1. A task waits for a reply in request_wait_answer, where it cannot be frozen.
//  2. try_to_freeze_tasks freezes this process, so that reply never comes.
//  3. After 20 s the kernel gives up, and the machine stays awake.
//
// Nothing announces the moment of step 2. So from the notice of a sleep until the wake-up, all requests together have a
// small budget of time. An occasional fsync fits into it. A wait for a lost link, or a loop of fsyncs, uses it up, and
// from then on each request fails where it would wait.

const (
	// sleepTick is the interval at which the requests are sampled before a sleep.
	sleepTick = 10 * time.Millisecond
	// sleepBudget is the time for which requests may be in progress.
	sleepBudget = 100 * time.Millisecond
	// quietAfter is the time without a request after which the mount is ready. NetworkManager drops the link on the same
	// notice, and the programs that will then wait should do so before the machine goes on.
	quietAfter = 300 * time.Millisecond

	opWriteBack = "writeback"
)

// waitClass says which budget a request draws on.
type waitClass int

const (
	clusterWait waitClass = iota
	eventWait             // for a file lock or the access log; it is no reason to fail other requests
	waitClasses
)

// waitClass returns false for a request that must go on: no task waits for it, and the kernel would not repeat it.
func (r *inflight) waitClass() (_ waitClass, mayFail bool) {
	if r.anySignal {
		return eventWait, true
	}
	return clusterWait, !r.isRelease() && r.op != opWriteBack
}

// writeOp names a WRITE.
func writeOp(in *gofuse.WriteIn) string {
	if in.WriteFlags&gofuse.WRITE_CACHE != 0 {
		return opWriteBack
	}
	return "write"
}

// sleepErrno is the error of a request that a sleep has canceled. After EINTR most programs would repeat the call at once,
// and a thin mount might append twice.
func (r *inflight) sleepErrno() syscall.Errno {
	if r.op == opLockWait {
		return syscall.ENOLCK
	}
	return syscall.EIO
}

// waitBudget is the time that requests have left before one sleep.
type waitBudget struct {
	isOver func() bool                // the machine has woken up, or will not sleep after all
	left   [waitClasses]time.Duration // guarded by conn.mu
}

// enforce cancels r if its budget is used up. It needs conn.mu.
func (b *waitBudget) enforce(r *inflight) {
	if class, mayFail := r.waitClass(); mayFail && b.left[class] <= 0 && !b.isOver() {
		r.canceledBySleep.Store(true)
		r.stop()
	}
}

// PrepareForSleep flushes, and returns when no request waits or the notice's delay has passed.
// Waits then stay limited until the machine wakes up or ctx ends.
func (m *Mount) PrepareForSleep(ctx context.Context, notice sleep.Notice) {
	m.conn.prepareForSleep(ctx, notice.Delay)
}

func (c *conn) prepareForSleep(ctx context.Context, delay time.Duration) {
	c.log.Info("fuse: the machine is about to sleep; calls that would keep it awake fail")
	// Programs run again before logind announces the wake-up. Their calls must wait for the link, as at any other time.
	suspended := c.timeSuspended()
	budget := &waitBudget{isOver: func() bool { return ctx.Err() != nil || c.timeSuspended()-suspended > asleepAfter }}
	go func() { _ = c.fs.SyncAll(ctx) }() // the second flush reports a failure

	delayed, cancel := context.WithTimeout(ctx, delay)
	defer cancel()
	grace, endGrace := context.WithTimeout(ctx, delay/3) // for work that ends by itself
	defer endGrace()
	c.awaitQuiet(grace)
	c.setBudget(budget, min(sleepBudget, delay))
	go c.chargeUntilOver(budget)
	c.awaitQuiet(delayed)
	if err := c.fs.SyncAll(delayed); err != nil && !budget.isOver() {
		c.log.Info("fuse: the flush before the sleep has not finished; dirty data stays in memory", "cause", err)
		c.setBudget(budget, 0)
	}
}

// timeSuspended grows only while the machine is suspended.
func (c *conn) timeSuspended() time.Duration { return c.boot() - time.Since(c.born) }

func (c *conn) setBudget(b *waitBudget, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sleep = b
	for class := range b.left {
		b.left[class] = left
	}
	for r := range c.inflight {
		b.enforce(r)
	}
}

func (c *conn) chargeUntilOver(b *waitBudget) {
	for !b.isOver() {
		time.Sleep(sleepTick)
		c.charge(b, c.waiting())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sleep == b {
		c.sleep = nil
	}
}

func (c *conn) charge(b *waitBudget, waiting map[waitClass]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for class := range waiting {
		b.left[class] -= sleepTick
	}
	for r := range c.inflight {
		b.enforce(r)
	}
}

// waiting returns the classes that have a request in progress.
func (c *conn) waiting() map[waitClass]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	classes := map[waitClass]bool{}
	for r := range c.inflight {
		if class, mayFail := r.waitClass(); mayFail {
			classes[class] = true
		}
	}
	return classes
}

// awaitQuiet returns when it has seen no request for quietAfter, or ctx ends.
func (c *conn) awaitQuiet(ctx context.Context) {
	lastSeen := time.Now()
	for time.Since(lastSeen) < quietAfter && retry.Sleep(ctx, sleepTick) == nil {
		if len(c.waiting()) > 0 {
			lastSeen = time.Now()
		}
	}
}
