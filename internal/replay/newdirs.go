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
	// Where no watcher is known, that wait comes from a budget. Beyond the budget, it lasts until noticeWait after the
	// directory's notice has arrived, and at least leastWait.
	noticeWait = 100 * time.Millisecond
	leastWait  = 5 * time.Millisecond
	// A budget holds at most vainMax, and gains a second every vainShare seconds.
	vainShare = 10
	vainMax   = time.Second
	// busyWait is how long a watcher that stays busy may take from its last look at the directory to its watch.
	busyWait = 250 * time.Millisecond
	// walkWait bounds a watcher's walk through the directory.
	walkWait = 10 * time.Second
	// idlePolls is how often in a row a watcher must be seen asleep. It may hand its work to another thread.
	idlePolls = 3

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
	order  [newDirsMax]uint64 // a ring
	next   int

	forReactions, forBusy budget
}

type newDir struct {
	parent          uint64
	arrived, raised time.Time
}

// budget is a token bucket for waits that time out, so that those do not add up. It is full again at repaid.
type budget struct{ repaid time.Time }

func (b *budget) left() time.Duration { return vainMax - max(0, time.Until(b.repaid))/vainShare }

func (b *budget) charge(wait time.Duration) {
	b.repaid = time.Now().Add(vainShare * min(vainMax, vainMax-b.left()+wait))
}

// expect is called just before the event that shows a directory.
func (d *newDirs) expect(dir, parent uint64, arrived time.Time) {
	if d.raised == nil {
		d.raised = map[uint64]newDir{}
	}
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
