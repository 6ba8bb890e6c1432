package fuse

import (
	"slices"
	"time"

	"dfs/fuse/internal/procfs"
)

// The task that revalidates a name sets its timeout itself, when it runs again after the answer, and holds no lock for which an expiry would wait. On a
// busy machine that may be long after the answer was made. So before the names of a directory are expired, each task whose last LOOKUP was answered with a timeout there
// must have been given that answer, and have had a processor since.
const (
	arrivalPoll = time.Millisecond
	// arrivalWait bounds the wait: a task that never gets a processor shall not cost the session.
	arrivalWait = 2 * time.Second
)

// arrival is an answer to a LOOKUP that may be on its way.
type arrival struct {
	pid    uint32
	unique uint64 // of the request
	ran    string // the task's processor time when the answer was first seen written; "": it was not yet
}

// awaitArrivals waits for those about names of dir.
func (c *conn) awaitArrivals(dir uint64) {
	left := c.passes.answeredIn(dir)
	for end := time.Now().Add(arrivalWait); time.Now().Before(end); time.Sleep(arrivalPoll) {
		if left = slices.DeleteFunc(left, c.arrived); len(left) == 0 {
			return
		}
	}
}

func (c *conn) arrived(a *arrival) bool {
	if c.passes.wentOn(a) {
		return true
	}
	if c.notify.unanswered(a.unique) {
		return false
	}
	ran, runnable := procfs.Task{PID: a.pid}.Progress()
	if a.ran == "" {
		a.ran = ran
	}
	return !runnable || ran != a.ran
}

// answeredIn lists the LOOKUPs that have lately found a name of dir that may be kept, and are the last of their tasks.
func (p *passes) answeredIn(dir uint64) (list []*arrival) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for pid, t := range p.tasks {
		if n := t.last; n.dir == dir && n.ino != 0 && n.sure && time.Since(n.since) < lostAfter {
			list = append(list, &arrival{pid: pid, unique: n.unique})
		}
	}
	return list
}

// wentOn reports whether the task has looked up something else since.
func (p *passes) wentOn(a *arrival) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tasks[a.pid].last.unique > a.unique
}
