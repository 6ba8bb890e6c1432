package replay

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/retry"
)

const (
	// reactionWait is how long a watcher may take to look at a new directory.
	reactionWait = 500 * time.Millisecond
	// Waits in vain may take one part in vainShare of the time, and vainMax in a row. Beyond that, a wait lasts until
	// noticeWait after the directory's notice has arrived. Such waits overlap, so they do not add up.
	vainShare  = 10
	vainMax    = time.Second
	noticeWait = 100 * time.Millisecond
	// busyWait is how long a watcher that stays busy may take from its last look at the directory to its watch.
	busyWait = 250 * time.Millisecond
	// walkWait bounds a watcher's walk through the directory.
	walkWait = 10 * time.Second
	// idlePolls is how often in a row a watcher must be seen asleep. It may hand its work to another thread.
	idlePolls = 3

	newDirsMax  = 4096
	visitorsMax = 8
)

// newDirs delays the first event in a new directory until recursive watchers have added their watch. A replay is faster
// than the writer was, so it would otherwise lose events that a watcher on a local disk gets.
//
// FUSE does not show a watch. But a watcher must look the directory up, and goes back to sleep when it is done.
type newDirs struct {
	nodes  *Nodes
	raised map[uint64]newDir
	order  [newDirsMax]uint64 // a ring
	next   int
	repaid time.Time // when the waits in vain will have fallen to their share
}

type newDir struct{ arrived, raised time.Time }

// expect is called just before the event that shows a directory.
func (d *newDirs) expect(dir uint64, arrived time.Time) {
	if d.raised == nil {
		d.raised = map[uint64]newDir{}
	}
	d.forget(d.order[d.next])
	d.order[d.next] = dir
	d.next = (d.next + 1) % newDirsMax
	d.raised[dir] = newDir{arrived: arrived, raised: time.Now()}
	d.nodes.mu.Lock()
	defer d.nodes.mu.Unlock()
	d.nodes.visits[dir] = &visits{}
}

func (d *newDirs) forget(dir uint64) {
	delete(d.raised, dir)
	d.nodes.mu.Lock()
	defer d.nodes.mu.Unlock()
	delete(d.nodes.visits, dir)
}

func (d *newDirs) has(dir uint64) bool {
	_, isNew := d.raised[dir]
	return isNew
}

// await returns when events in a new directory may be raised.
func (d *newDirs) await(ctx context.Context, dir uint64) {
	times := d.raised[dir]
	defer d.forget(dir)
	began := time.Now()
	credit := (vainMax - max(0, time.Until(d.repaid))/vainShare).Truncate(time.Millisecond) // whole polls
	patience := max(min(time.Until(times.raised.Add(reactionWait)), credit), time.Until(times.arrived.Add(noticeWait)))
	if !poll(ctx, patience, func() bool { return len(d.visitsOf(dir).threads) > 0 }) {
		d.charge(min(time.Since(began), credit))
		return
	}
	asleep := 0
	isBusy := func(thread uint32) bool { return !d.nodes.kernel.IsIdle(thread) }
	poll(ctx, time.Until(times.raised.Add(walkWait)), func() bool {
		v := d.visitsOf(dir)
		asleep++
		if slices.ContainsFunc(v.threads, isBusy) {
			asleep = 0
		}
		n, _ := d.nodes.get(dir)
		hasMovedOn := n.opens == 0 && n.requests == 0 && time.Since(v.last) > busyWait
		return asleep >= idlePolls || hasMovedOn
	})
}

func (d *newDirs) charge(wait time.Duration) {
	d.repaid = time.Now().Add(max(0, time.Until(d.repaid)) + vainShare*wait)
}

// visits are the looks of other tasks at a new directory. They outlast its node: the first LOOKUP meets the phantom's
// entry, so the kernel forgets the node at once, and asks again. Nodes.mu guards them.
type visits struct {
	threads []uint32
	last    time.Time
}

func (v *visits) add(thread uint32, now time.Time) {
	v.last = now
	if thread != 0 && len(v.threads) < visitorsMax && !slices.Contains(v.threads, thread) {
		v.threads = append(v.threads, thread)
	}
}

func (d *newDirs) visitsOf(dir uint64) visits {
	d.nodes.mu.Lock()
	defer d.nodes.mu.Unlock()
	return *d.nodes.visits[dir]
}

// poll reports whether a condition has come true within a time. It looks at least once.
func poll(ctx context.Context, within time.Duration, isTrue func() bool) bool {
	for deadline := time.Now().Add(within); !isTrue(); {
		if !time.Now().Before(deadline) || retry.Sleep(ctx, time.Millisecond) != nil {
			return false
		}
	}
	return true
}
