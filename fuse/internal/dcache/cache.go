package dcache

import (
	"context"
	"time"
)

const (
	// settle is how long a reply may be on its way to a task that /proc does not show.
	settle = 5 * time.Millisecond
	// lostAfter is the age at which a reply has arrived, or never will.
	lostAfter = 5 * time.Second
	// stallAfter is the duration from which a revoke of a directory counts as stalled.
	stallAfter = 50 * time.Millisecond
	// gateAfter is how long a revoke waits for names with long timeouts before it closes a gate.
	gateAfter = 2 * stallAfter
	// idlePoll is the interval at which a directory is checked for requests in flight.
	idlePoll = 200 * time.Microsecond
)

// expireAgain says when names are expired again, in case a late reply has revalidated them.
var expireAgain = [2]time.Duration{20 * time.Millisecond, 200 * time.Millisecond}

// Kernel sends notifications to the kernel.
type Kernel interface {
	// InvalidateInode drops the attributes of ino and its pages from off on, length bytes or with 0 all of them. With a
	// negative off it drops only the attributes and never waits. It reports whether the kernel has the inode.
	InvalidateInode(ino uint64, off, length int64) (known bool)
	// ExpireName makes the kernel look the name up at its next use. It waits for the kernel's lock of the directory.
	ExpireName(dir uint64, name string)
	// AwaitsReply reports whether the kernel still waits for the reply to a request.
	AwaitsReply(unique uint64) bool
}

// Cache invalidates what the kernel has cached. It is safe for concurrent use.
type Cache struct {
	*Registry
	refs    refs
	kernel  Kernel
	lookups Lookups
	busy    func(dir uint64) bool
}

// New returns the Cache of one connection. busy reports whether a request is in flight whose task may hold the kernel's
// lock of a directory.
func New(registry *Registry, kernel Kernel, lookups Lookups, busy func(dir uint64) bool) *Cache {
	return &Cache{Registry: registry, refs: refs{counts: map[uint64]uint64{}}, kernel: kernel, lookups: lookups,
		busy: busy}
}

// DropData invalidates the attributes of ino and a range of its pages. A length of 0 means to the end of the file.
func (c *Cache) DropData(ino, off, length uint64) {
	c.drop(ino)
	c.kernel.InvalidateInode(ino, int64(off), int64(length))
}

// DropAttr invalidates the attributes of ino. If the kernel does not have the inode yet but a reply that names it is on
// its way, DropAttr waits for that reply.
func (c *Cache) DropAttr(ino uint64) {
	c.drop(ino)
	off := int64(-1)
	if c.hasReaders(ino) {
		off = 0 // the pages of a cached listing, too
	}
	for retries := 0; !c.kernel.InvalidateInode(ino, off, 0); retries++ {
		if retries >= c.refs.retries(ino) || retries == 0 && time.Since(c.lastAttrReply(ino)) > lostAfter {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// DropAttrOnce is DropAttr without the wait. It reports whether the kernel has the inode.
func (c *Cache) DropAttrOnce(ino uint64) (known bool) {
	c.drop(ino)
	return c.kernel.InvalidateInode(ino, -1, 0)
}

// Knows reports whether the kernel has ino. It asks by invalidating the attributes, so the requests in flight are marked
// as for a drop. A directory stays stable, because nothing has changed.
func (c *Cache) Knows(ino uint64) bool {
	c.markRequests(ino)
	return c.kernel.InvalidateInode(ino, -1, 0)
}

// DropNames makes the kernel look up every name of dir again. The package comment shows its steps.
func (c *Cache) DropNames(dir uint64) {
	t := c.Take(dir)
	defer c.expired(dir)
	if len(t.Names) == 0 {
		return
	}
	taken := time.Now()
	c.awaitArrivals(dir)
	began := time.Now()
	t.until = t.until.Add(began.Sub(taken)) // a timeout counts from its arrival
	if wait := settle - began.Sub(t.lastLookup); wait > 0 {
		time.Sleep(wait)
	}
	c.awaitInvalid(c.startExpiry(dir, t), dir)
	if time.Since(began) > stallAfter {
		c.stalled(dir)
	} else if began.Sub(t.lastLookup) < expireAgain[1] {
		for _, d := range expireAgain {
			time.AfterFunc(d, func() {
				c.expire(dir, t.Names, func() bool { return time.Since(began) > d+nameTimeoutMax+ArrivalSlack })
			})
		}
	}
}

// startExpiry expires names in the background. The result is done when all are expired, or when they run out.
func (c *Cache) startExpiry(dir uint64, t Taken) context.Context {
	invalid, expired := context.WithDeadline(context.Background(), t.until)
	go func() {
		defer expired()
		c.expire(dir, t.Names, func() bool { return invalid.Err() != nil })
		if invalid.Err() == nil {
			c.forgetLost(dir, t)
		}
	}()
	return invalid
}

// awaitInvalid returns when invalid is done, or when a gate guards dir until then. Names that run out within
// nameTimeoutMax are not worth a gate.
func (c *Cache) awaitInvalid(invalid context.Context, dir uint64) {
	var patience <-chan time.Time
	if until, _ := invalid.Deadline(); time.Until(until) > nameTimeoutMax+ArrivalSlack {
		patience = time.After(gateAfter)
	}
	select {
	case <-invalid.Done():
	case <-patience:
		c.closeGate(dir)
		context.AfterFunc(invalid, func() { c.openGate(dir) })
	}
}

// expire expires the names one by one, until ranOut reports that their timeouts are over.
//
// It sends no notification while a request is in flight in the directory, because of this sequence:
//
//  1. A task holds the directory's lock and waits for a reply.
//  2. The notification waits for that lock in fuse_reverse_inval_entry, where no signal reaches it.
//  3. This process is killed. The waiting thread keeps /dev/fuse open, so neither the process nor the task can ever end.
func (c *Cache) expire(dir uint64, names []string, ranOut func() bool) {
	for _, name := range names {
		for c.busy(dir) {
			if ranOut() {
				return
			}
			time.Sleep(idlePoll)
		}
		if ranOut() {
			return
		}
		c.kernel.ExpireName(dir, name)
	}
}
