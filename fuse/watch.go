package fuse

import (
	"context"
	"maps"
	"slices"
	"time"

	"dfs/fuse/internal/procfs"
)

// backgroundContext is the root of every request's context.
var backgroundContext = context.Background()

// asleepAfter is the time without a look by the watcher after which the process must have been stopped, or
// the machine suspended. Under a heavy load it may be taken for that by mistake, which costs little.
const asleepAfter = time.Second

// watch runs until ctx ends: it looks for interrupts, for a time during which nothing ran, for
// stuck requests, whose connection it aborts, and sweeps the registry.
func (c *conn) watch(ctx context.Context, abort func()) {
	tick := time.NewTicker(watchTick)
	defer tick.Stop()
	c.look()
	for n, aborted := 1, false; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c.look()
		c.interrupts()
		if n%64 == 0 {
			c.cache.Sweep(time.Now())
		}
		if c.opt.StuckAfter > 0 && !aborted && c.stuck() {
			aborted = true
			abort()
			if stuck := c.opt.Monitor.Stuck; stuck != nil {
				stuck()
			}
		}
	}
}

// look notes that something runs now, and drops what was answered before a stop, if there was one.
func (c *conn) look() {
	c.waking.Lock()
	defer c.waking.Unlock()
	if gap, slept := c.slept(); slept {
		ran := time.Since(c.born) - time.Duration(c.ran.Load())
		c.awake(gap, gap-ran > asleepAfter/2)
	}
	c.cache.Heartbeat()
	c.ran.Store(int64(time.Since(c.born)))
	c.looked.Store(int64(c.boot()))
}

// slept reports whether nothing ran for so long that the process was stopped.
func (c *conn) slept() (gap time.Duration, yes bool) {
	looked := c.looked.Load()
	gap = c.boot() - time.Duration(looked)
	return gap, looked != 0 && gap > asleepAfter
}

// lookForSleep is called as a request begins: after a stop that is answered only when what was answered before the
// stop has been dropped, whether the watcher has not run yet or is at it.
func (c *conn) lookForSleep() {
	if _, slept := c.slept(); slept {
		c.look()
	}
}

// awake is called after a time of at least gap during which nothing ran.
func (c *conn) awake(gap time.Duration, suspended bool) {
	if suspended {
		c.cache.ResumeAfterSuspend(c.fs.VoidKernel)
	} else {
		c.cache.ResumeAfterStop(time.Now().Add(-gap - asleepAfter))
	}
	c.log.Warn("fuse: this process did not run for a while; what the kernel was told last is dropped", "for", gap.Round(time.Millisecond), "suspended", suspended)
}

// interrupts ends the contexts of requests whose callers are being killed, or were interrupted while they wait for a lock.
func (c *conn) interrupts() {
	c.mu.Lock()
	list := slices.Collect(maps.Keys(c.inflight))
	c.mu.Unlock()
	for _, r := range list {
		r.poll(procfs.BeingKilled)
		if r.delaysUmount() {
			r.stop()
		}
	}
}

// stuck is called at each tick. It reports whether a request has taken longer than StuckAfter, and logs it. It counts
// ticks, so a pause of the process is only one. A tick without a lease does not count: requests then wait for the
// cluster, or for each other.
func (c *conn) stuck() bool {
	if !c.opt.Uncached && c.fs.LeaseLeft() <= 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.inflight {
		r.stalled += watchTick
		if r.stalled > c.opt.StuckAfter && !r.anySignal {
			c.log.Error("fuse: a request is stuck; the mount is aborted so that its callers get errors",
				"op", r.op, "ino", r.ino, "age", time.Since(r.since), "pid", r.pid)
			return true
		}
	}
	return false
}
