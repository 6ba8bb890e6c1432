package dcache

import (
	"maps"
	"time"
)

// queuedFor is how long after a pause requests may arrive that were queued in the kernel before the pause ended.
const queuedFor = time.Second

// pause describes the last time in which this process did not run. A request that arrives soon after may have been sent
// before the pause, so every drop since the pause's start counts against it. Registry.mu guards it.
type pause struct {
	mark    Mark // taken before the pause; it counts as a request in flight, so that later drops are remembered
	hasMark bool
	end     time.Time // zero: there was no pause
	// readers has the tasks that got a file's size soon after the pause, each with the mark at that reply.
	readers map[uint32]Mark
}

// earliestMark returns the earliest mark at which the kernel may have sent a READ.
func (p *pause) earliestMark(read Read) Mark {
	if !p.hasMark || read.Since.Sub(p.end) >= queuedFor {
		return read.Mark
	}
	if replied, ok := p.readers[read.PID]; ok && read.IsOnePage {
		return min(read.Mark, replied)
	}
	return min(read.Mark, p.mark)
}

// SizeReplied records the reply to the GETATTR that begins a task's read(2). That task's READ was not queued during the
// pause. A needless refusal could reach the program, because the page that a raise has left is read without a retry.
func (r *Registry) SizeReplied(pid uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.pause.end) < queuedFor {
		r.pause.readers[pid] = r.drops
	}
}

// Heartbeat records that the process is running. The next pause is taken to begin here.
func (r *Registry) Heartbeat() {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &r.pause
	if time.Since(p.end) < queuedFor {
		return
	}
	if p.hasMark {
		r.endLocked(p.mark)
	}
	p.mark, p.hasMark = r.drops, true
	r.active[p.mark]++
}

// pauseEnded records the end of a pause, in which any name may have been lost.
func (r *Registry) pauseEnded() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastLoss = time.Now()
	r.pause.end = r.lastLoss
	r.pause.readers = map[uint32]Mark{}
}

// ResumeAfterStop invalidates what the replies from stoppedAt on have named. The process was stopped since then.
//
// The kernel counts a timeout from the arrival of the reply. So a reply that was computed before the stop and is written
// now may be valid for longer than the lease. Its content is invalidated now, and again when it has arrived.
func (c *Cache) ResumeAfterStop(stoppedAt time.Time) {
	c.pauseEnded()
	c.invalidateRepeatedly(c.repliedSince(stoppedAt))
}

// ResumeAfterSuspend invalidates everything. The machine was suspended, so the kernel's timeouts stood still while the
// lease ran on. The registry knows all cached names but only recent attributes, so dropAttrs must invalidate the
// others.
func (c *Cache) ResumeAfterSuspend(dropAttrs func()) {
	c.pauseEnded()
	inos, dirs := c.repliedSince(time.Time{})
	c.addCachedDirs(dirs)
	dropAttrs()
	c.invalidateRepeatedly(inos, dirs)
}

func (c *Cache) invalidateRepeatedly(inos, dirs map[uint64]bool) {
	names := map[uint64][]string{}
	for dir := range dirs {
		t := c.Take(dir)
		c.keep(dir, t) // a revoke must not overtake their expiry
		names[dir] = t.Names
	}
	// If the kernel has an inode, it discards the late reply. A repetition would only discard newer sizes.
	maps.DeleteFunc(inos, func(ino uint64, _ bool) bool { return c.DropAttrOnce(ino) })
	all := func() {
		for ino := range inos {
			c.DropAttrOnce(ino)
		}
		for dir, list := range names {
			c.expire(dir, list, func() bool { return false })
		}
	}
	go all() // expiring a name may wait for requests
	for _, d := range expireAgain {
		time.AfterFunc(d, all)
	}
}
