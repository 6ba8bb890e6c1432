package dcache

import (
	"slices"
	"time"

	"dfs/fuse/internal/procfs"
)

// An expiry can be overwritten by an older reply:
//
//  1. A task in fuse_dentry_revalidate sends a LOOKUP. It holds no lock of the directory.
//  2. The reply is written, with a timeout. The task is woken, but waits for a CPU.
//  3. A revoke expires the name.
//  4. The task runs and stores the timeout of the reply.
//
// So before step 3, each task whose last LOOKUP got a timeout in the directory must have its reply and must have run since.
const (
	arrivalPoll = time.Millisecond
	// arrivalWait bounds the wait, so that a task that never gets a CPU does not cost the session.
	arrivalWait = 2 * time.Second
)

// Lookup identifies a LOOKUP request.
type Lookup struct {
	PID    uint32
	Unique uint64 // the kernel's number of the request
}

// Lookups knows the last LOOKUP of each task.
type Lookups interface {
	// LastIn returns each task's last LOOKUP, if that found a cacheable name in dir and is younger than maxAge.
	LastIn(dir uint64, maxAge time.Duration) []Lookup
	// Superseded reports whether the task has sent a later LOOKUP.
	Superseded(Lookup) bool
}

// arrival is a reply to a LOOKUP that may be on its way.
type arrival struct {
	Lookup
	wakeup procfs.Wakeup
}

// awaitArrivals waits for the replies about names of dir.
func (c *Cache) awaitArrivals(dir uint64) {
	var left []*arrival
	for _, lookup := range c.lookups.LastIn(dir, lostAfter) {
		left = append(left, &arrival{Lookup: lookup, wakeup: procfs.Wakeup{Task: procfs.Task{PID: lookup.PID}}})
	}
	for end := time.Now().Add(arrivalWait); time.Now().Before(end); time.Sleep(arrivalPoll) {
		if left = slices.DeleteFunc(left, c.arrived); len(left) == 0 {
			return
		}
	}
}

func (c *Cache) arrived(a *arrival) bool {
	if c.lookups.Superseded(a.Lookup) {
		return true
	}
	if c.kernel.AwaitsReply(a.Unique) {
		return false
	}
	_, hasRun := a.wakeup.Poll()
	return hasRun
}
