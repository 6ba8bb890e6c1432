package replay

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/retry"
)

const (
	// reactionWait is how long after the event of a new directory the replay waits for a watcher to look it up.
	reactionWait = 500 * time.Millisecond
	// Once the budget for that wait is spent, the wait ends noticeWait after the directory's notice has arrived, but it
	// lasts at least leastWait.
	noticeWait = 100 * time.Millisecond
	leastWait  = 5 * time.Millisecond
	// busyWait is how long after its last request about the directory the replay waits for a watcher to fall asleep.
	busyWait = 250 * time.Millisecond
	// walkWait bounds the wait for a watcher that keeps the directory open, or keeps sending requests about it.
	walkWait = 10 * time.Second
	// idlePolls is how often in a row a watcher must be seen asleep, because it may hand its work to another thread.
	idlePolls = 3

	budgetMax    = time.Second // what a full budget holds
	refillFactor = 10          // a budget regains a wait in this many times its duration

	newDirsMax  = 4096
	visitorsMax = 8
)

// newDirs delays the first event in a new directory until recursive watchers have added their watch. A replay skips
// the writer's pauses, so it would otherwise lose events that a watcher on a local disk gets.
//
// FUSE does not show a watch, and /proc may hide it. But a watcher must look the directory up, and goes back to
// sleep when it is done.
type newDirs struct {
	nodes  *Nodes
	raised map[uint64]newDir
	order  [newDirsMax]uint64 // a ring that bounds raised: a new directory pushes the oldest one out
	next   int

	forReactions, forBusy budget // of awaitVisit and of awaitSleep
}

type newDir struct {
	parent          uint64
	arrived, raised time.Time // its notice, and its event
}

// budget is a token bucket for the waits for a watcher that time out. Where no recursive watcher runs, they all do, and
// a tree of 100 new directories would delay all later events by 100 times reactionWait, or 50 s. With the budget, the
// first two directories wait 0.5 s each, and the later ones soon only 5 ms. A spent budget is full again after 10 s.
type budget struct{ fullAt time.Time }

func (b *budget) left() time.Duration { return budgetMax - max(0, time.Until(b.fullAt))/refillFactor }

func (b *budget) charge(wait time.Duration) {
	spent := min(budgetMax, budgetMax-b.left()+wait)
	b.fullAt = time.Now().Add(refillFactor * spent)
}

// expect is called just before the event that shows a directory.
func (d *newDirs) expect(dir, parent uint64, arrived time.Time) {
	d.forget(d.order[d.next])
	d.order[d.next] = dir
	d.next = (d.next + 1) % newDirsMax
	d.raised[dir] = newDir{parent: parent, arrived: arrived, raised: time.Now()}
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
	defer d.forget(dir)
	isVisited := d.awaitVisit(ctx, dir)
	if isVisited {
		d.awaitSleep(ctx, dir)
	}
	d.nodes.mu.Lock()
	defer d.nodes.mu.Unlock()
	for _, id := range []uint64{dir, d.raised[dir].parent} {
		if n := d.nodes.table[id]; n != nil {
			n.isFollowed = isVisited
		}
	}
}

// awaitVisit reports whether a task has looked at dir in time. Where a watcher has just reacted, the budget does not apply.
func (d *newDirs) awaitVisit(ctx context.Context, dir uint64) bool {
	shown := d.raised[dir]
	patience := time.Until(shown.raised.Add(reactionWait))
	if parent, _ := d.nodes.get(shown.parent); !parent.isFollowed {
		patience = min(patience, max(d.forReactions.left(), time.Until(shown.arrived.Add(noticeWait)), leastWait))
	}
	isVisited := poll(ctx, patience, func() bool { return len(d.visitsOf(dir).threads) > 0 })
	if !isVisited {
		d.forReactions.charge(max(0, patience))
	}
	return isVisited
}

// awaitSleep waits until the tasks that have looked at dir sleep, or have turned to other work.
func (d *newDirs) awaitSleep(ctx context.Context, dir uint64) {
	began, asleep := time.Now(), 0
	patience := min(busyWait, max(d.forBusy.left(), quiet))
	isBusy := func(thread uint32) bool { return !d.nodes.kernel.IsIdle(thread) }
	poll(ctx, time.Until(d.raised[dir].raised.Add(walkWait)), func() bool {
		v := d.visitsOf(dir)
		asleep++
		if slices.ContainsFunc(v.threads, isBusy) {
			asleep = 0
		}
		n, _ := d.nodes.get(dir)
		hasMovedOn := n.opens == 0 && n.requests == 0 && time.Since(v.last) > patience
		return asleep >= idlePolls || hasMovedOn
	})
	if asleep < idlePolls {
		d.forBusy.charge(min(patience, time.Since(began)))
	}
}

// visits are the requests of other tasks about a new directory. They are kept apart from its node, which may not last: the
// first LOOKUP meets the phantom's entry, so the kernel forgets the node at once, and asks again. Nodes.mu guards them.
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
