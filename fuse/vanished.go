package fuse

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fuse/internal/renamerace"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// Another mount may remove what a path led to between its LOOKUP and the request about it. A local file system has the inode in hand by then; here
// there is none any more. The kernel is answered with ESTALE and begins the call again, once: a second ESTALE would reach the program. So what a
// task looks up after an ESTALE is kept: the file is opened here for a moment, and whoever removes it leaves it to those who have it open.
const (
	// keepFor is how long a file is kept: until the request about it has come, and longer than a busy machine takes for that.
	keepFor = time.Second
	// keepForMax bounds that on a thin mount. Each of its requests crosses a link that may be slow, so the time in which
	// the task waits for replies does not count towards keepFor.
	keepForMax = time.Minute
	// keepWait bounds how long a LOOKUP waits for the file's lock: a revoke of the directory may wait for the LOOKUP. It is far above what the lock
	// takes to come on a busy machine (up to 0.2 s were measured), and far below what a revoke may take.
	keepWait = 2 * time.Second
	// keepWaitHeld is that while the directories of a rename are held (renamerace.Guards): who has the lock may wait for them, and the guard must not run out.
	keepWaitHeld = renamerace.GuardMax / 10
	// keepMax bounds the files kept at a time, and the tasks remembered.
	keepMax = 1 << 10
)

// vanished remembers the tasks that were answered with ESTALE.
type vanished struct {
	any atomic.Bool // there are tasks

	mu    sync.Mutex
	tasks map[uint32]staleTask
	kept  [keepMax]func() // a ring of the releases of what is kept
	next  int             // the oldest in it
}

// staleTask is when a task was answered with ESTALE, and how long it has waited for replies since.
type staleTask struct {
	met    time.Time
	waited time.Duration
}

// met notes that a task is answered with ESTALE.
func (v *vanished) met(pid uint32) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.tasks == nil || len(v.tasks) >= keepMax {
		v.tasks = map[uint32]staleTask{}
	}
	v.tasks[pid] = staleTask{met: time.Now()}
	v.any.Store(true)
}

// lately reports whether a task may be in a call that began again.
func (v *vanished) lately(pid uint32) bool {
	if !v.any.Load() {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if task, ok := v.tasks[pid]; ok && time.Since(task.met) < min(keepFor+task.waited, keepForMax) {
		return true
	}
	delete(v.tasks, pid)
	v.any.Store(len(v.tasks) > 0)
	return false
}

// waited takes the time since a request of a task began off the time since its ESTALE: a slow answer does not end the call.
func (v *vanished) waited(pid uint32, since time.Time) {
	if !v.any.Load() {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	// The tasks of another name space are all 0, and their LOOKUPs overlap.
	if task, ok := v.tasks[pid]; ok && task.met.Add(task.waited).Before(since) {
		task.waited += time.Since(since)
		v.tasks[pid] = task
	}
}

// later calls release after keepFor, or when keepMax others have come since: the file looked up last is the one that a request will be about.
// While isNeeded reports true, the release is put off, up to keepForMax.
func (v *vanished) later(release func(), isNeeded func() bool) {
	ctx, cancel := context.WithTimeout(backgroundContext, keepForMax)
	go func() {
		defer cancel()
		for isKept := true; isKept; {
			isKept = retry.Sleep(ctx, keepFor) == nil && isNeeded()
		}
		release()
	}()
	v.mu.Lock()
	defer v.mu.Unlock()
	if oldest := v.kept[v.next]; oldest != nil {
		oldest()
	}
	v.kept[v.next] = cancel
	v.next = (v.next + 1) % keepMax
}

// lookup asks the file system for a name, and keeps what is there where the task's call began again.
func (c *conn) lookup(r *inflight, name string) (e fs.Entry, err error) {
	if !c.vanished.lately(r.pid) {
		return c.fs.Lookup(r, &r.caller, fs.Ino(r.ino), name)
	}
	defer c.vanished.waited(r.pid, r.since)
	isKept := false
	keeping := r.caller
	keeping.OpensLink = true
	keeping.Keep = func(release func()) {
		isKept = true
		c.releaseAfterCall(r.pid, release)
	}
	e, err = c.fs.Lookup(r, &keeping, fs.Ino(r.ino), name)
	if isKept {
		return e, err
	}
	wait := keepWait
	if r.caller.Holds {
		wait = keepWaitHeld
	}
	ctx, cancel := context.WithTimeout(r, wait)
	defer cancel()
	for err == nil && !c.keep(ctx, r.pid, &keeping, e.Attr.Ino) {
		e, err = c.fs.Lookup(r, &r.caller, fs.Ino(r.ino), name)
	}
	return e, err
}

// keep opens ino for keepFor, if that can be; false: it is gone, and there is time to look again.
func (c *conn) keep(ctx context.Context, pid uint32, who *fs.Caller, ino fs.Ino) bool {
	h, _, err := c.fs.Open(ctx, who, ino, unix.O_RDONLY)
	if err != nil {
		return !errors.Is(err, errors.KindStale) || ctx.Err() != nil
	}
	c.releaseAfterCall(pid, func() { _ = c.fs.Release(backgroundContext, h) })
	return true
}

// releaseAfterCall releases a kept file once the task's call is likely to be over. The kernel does not report that.
func (c *conn) releaseAfterCall(pid uint32, release func()) {
	c.vanished.later(release, func() bool { return c.opt.Uncached && (c.isAnswering(pid) || c.vanished.lately(pid)) })
}

// isAnswering reports whether a task waits for a reply.
func (c *conn) isAnswering(pid uint32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.inflight {
		if r.pid == pid {
			return true
		}
	}
	return false
}
