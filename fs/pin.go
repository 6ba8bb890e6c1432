package fs

import (
	"cmp"
	"context"
	"slices"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// LOCK ORDER. The session of a thin client, while a request of its is done, before all others (its cluster lock; its ilock is taken last of all,
// by a commit: see replycache.go). For every inode an operation takes first the cluster lock (a pin of the clerk), then the
// node's ilock; inodes in ascending order of number; lockserver.LockRename before every inode. While it waits for
// a lock it holds only those below. Under these come, each alone and never held while waiting for the
// cluster: the mutexes of node.kernel, session.commitMu, the block cache, node.data, handle mutexes, inodeCache.mu.
//
// Exclusive use of an inode takes the pin Exclusive and the ilock exclusive; shared
// use takes the ilock shared and the pin Shared or (reads through a writable handle) Exclusive.

// use says how an operation uses an inode.
type use struct {
	ino       uint64
	exclusive bool            // of the ilock
	mode      lockserver.Mode // of the pin; 0: Exclusive or Shared as exclusive says
	io        pagecoherence.IO
}

func shared(ino uint64) use    { return use{ino: ino} }
func exclusive(ino uint64) use { return use{ino: ino, exclusive: true} }

func (u use) pinMode() lockserver.Mode {
	switch {
	case u.mode != lockserver.None:
		return u.mode
	case u.exclusive:
		return lockserver.Exclusive
	}
	return lockserver.Shared
}

// pin is a lock that an operation holds.
type pin struct {
	n         *node
	exclusive bool
	admitted  bool
	io        pagecoherence.Span
}

// pins are the locks that an operation holds.
type pins struct {
	cache *inodeCache
	list  []pin
	arr   [4]pin
}

// lock takes the locks of an operation: the one helper that orders them and removes
// doubles (the stronger wins). Zero inode numbers are left out. On error nothing is held.
func (c *inodeCache) lock(ctx context.Context, p *pins, uses ...use) error {
	var arr [8]use
	sorted := arr[:0]
next:
	for _, u := range uses {
		if u.ino == 0 {
			continue
		}
		for i := range sorted {
			if sorted[i].ino == u.ino {
				sorted[i].exclusive = sorted[i].exclusive || u.exclusive
				sorted[i].mode, sorted[i].io.Kind = max(sorted[i].pinMode(), u.pinMode()), max(sorted[i].io.Kind, u.io.Kind)
				continue next
			}
		}
		sorted = append(sorted, u)
	}
	slices.SortFunc(sorted, func(a, b use) int { return cmp.Compare(a.ino, b.ino) })
	p.cache = c
	if p.list == nil {
		p.list = p.arr[:0]
	}
	if len(sorted) > 1 {
		if err := c.warm(ctx, sorted); err != nil {
			return err
		}
	}
	for _, u := range sorted {
		l, err := c.lockSingle(ctx, u)
		if err != nil {
			p.unlock()
			return err
		}
		p.list = append(p.list, l)
	}
	return nil
}

// warm fetches locks that are not held in one message. They are pinned one by one
// afterwards, because a pin is taken only after the ilock of the inode before it.
func (c *inodeCache) warm(ctx context.Context, uses []use) error {
	var reqs []lockserver.Request
	for _, u := range uses {
		if c.ss.be.Clerk.Held(lockserver.LockID(u.ino)) < u.pinMode() {
			reqs = append(reqs, lockserver.Request{ID: lockserver.LockID(u.ino), Mode: u.pinMode()})
		}
	}
	if len(reqs) < 2 {
		return nil
	}
	bctx, cancel := c.ss.bound(ctx)
	defer cancel()
	if err := c.ss.be.Clerk.Acquire(bctx, reqs...); errors.Is(err, errors.KindDeadlock) {
		return nil // see pinOne
	} else if err != nil {
		return c.ss.waited(ctx, err, "waiting for locks")
	}
	ids := make([]lockserver.LockID, len(reqs))
	for i, r := range reqs {
		ids[i] = r.ID
	}
	c.ss.be.Clerk.Unpin(ids...)
	return nil
}

// pinShared pins the cluster locks of some inodes, which may be named twice, and takes no ilock.
func (c *inodeCache) pinShared(ctx context.Context, inos []uint64) (unpin func(), err error) {
	var reqs []lockserver.Request
	var ids []lockserver.LockID
	for _, ino := range slices.Compact(slices.Sorted(slices.Values(inos))) {
		ids = append(ids, lockserver.LockID(ino))
		reqs = append(reqs, lockserver.Request{ID: lockserver.LockID(ino), Mode: lockserver.Shared})
	}
	if err := c.ss.be.Clerk.Acquire(ctx, reqs...); err != nil {
		return nil, err
	}
	return func() { c.ss.be.Clerk.Unpin(ids...) }, nil
}

// lockSingle is lock for one inode.
func (c *inodeCache) lockSingle(ctx context.Context, u use) (pin, error) {
	n := c.get(u.ino)
	admitted, err := c.pinOne(ctx, n, u)
	if err != nil {
		c.put(n)
		return pin{}, err
	}
	if err := c.lockLocal(ctx, n, u.exclusive); err != nil {
		c.unpin(pin{n: n, admitted: admitted})
		c.put(n)
		return pin{}, err
	}
	return pin{n, u.exclusive, admitted, u.io.Leaves()}, nil
}

func (c *inodeCache) unlockSingle(l pin) {
	l.n.lk.unlock(l.exclusive)
	c.unpin(l)
	c.put(l.n)
}

func (c *inodeCache) lockLocal(ctx context.Context, n *node, exclusive bool) error {
	if n.lk.tryLock(exclusive) {
		return nil
	}
	bctx, cancel := c.ss.boundTransfer(ctx, progress.Link.Busy)
	defer cancel()
	return c.ss.waited(ctx, n.lk.lock(bctx, exclusive), "waiting for another operation on the file")
}

// pinOne pins the cluster lock, or is admitted under a revoke that still serves. Who changed the inode when its lock was here last, and
// begins with a look at it now, is likely to change it again, as one who makes names in a directory that others use: the lock
// is asked for in the mode that spares a second hand-over.
func (c *inodeCache) pinOne(ctx context.Context, n *node, u use) (admitted bool, err error) {
	mode, clerk := u.pinMode(), c.ss.be.Clerk
	req := lockserver.Request{ID: n.id(), Mode: mode}
	if clerk.TryAcquire(req) {
		n.kernel.Pinned(mode)
		return false, nil
	}
	isInterruptedWriter := n.hints.likelyWriteNext() && c.ss.prefetch.Rules().PreparesChanges // its revoke lasts a round trip
	if isInterruptedWriter || n.hints.likelyWrite() && clerk.Held(n.id()) == lockserver.None {
		mode = lockserver.Exclusive
		req.Mode = mode // a revoke admits it still in the mode that it needs
	}
	bctx, cancel := c.ss.bound(ctx)
	defer cancel()
	for {
		wctx, wcancel := context.WithCancel(bctx)
		w := &pagecoherence.Waiter{Mode: u.pinMode(), IO: u.io, Wake: wcancel}
		if n.kernel.Admit(w) {
			wcancel()
			return true, nil
		}
		isGuess := mode > u.pinMode()
		if isGuess {
			wctx = away.Optional(wctx)
		}
		err := c.acquire(wctx, n, u, req)
		again := n.kernel.StopWaiting(w)
		wcancel()
		if err == nil {
			n.kernel.Pinned(mode)
			return false, nil
		}
		if isGuess && away.IsDeclined(err) { // an absent mount may keep its shared lock
			mode = u.pinMode()
			req.Mode = mode
			continue
		}
		// KindDeadlock: another operation here has had it pinned shared for long. That one does not wait for this one.
		again = again || errors.Is(err, errors.KindDeadlock)
		if !again || bctx.Err() != nil || errors.Is(err, errors.KindSessionEnded) {
			return false, c.ss.waited(ctx, err, "waiting for a lock")
		}
	}
}

// unpin undoes pinOne.
func (c *inodeCache) unpin(p pin) {
	p.n.kernel.Finish(p.io, p.admitted)
	if !p.admitted {
		c.ss.be.Clerk.Unpin(p.n.id())
	}
}

// unlock lets everything go, in reverse order.
func (p *pins) unlock() {
	for i := len(p.list) - 1; i >= 0; i-- {
		p.cache.unlockSingle(p.list[i])
		p.list[i] = pin{}
	}
	p.list = p.list[:0]
}

// of returns the node of ino among the locks held.
func (p *pins) of(ino uint64) *node {
	for i := range p.list {
		if p.list[i].n.ino == ino {
			return p.list[i].n
		}
	}
	panic("fs: inode is not locked by this operation")
}

// cacheable reports whether what is answered about ino may be kept by the kernel: its lock is pinned, not merely admitted.
func (p *pins) cacheable(ino uint64) bool {
	for i := range p.list {
		if p.list[i].n.ino == ino {
			return !p.list[i].admitted && !p.list[i].n.kernel.Revoking()
		}
	}
	return false
}

// do1 runs f with one inode locked, nothing else held.
func (c *inodeCache) do1(ctx context.Context, u use, f func(n *node) error) error {
	var p pins
	if err := c.lock(ctx, &p, u); err != nil {
		return err
	}
	defer p.unlock()
	return f(p.of(u.ino))
}

// withInode is do1, and also loads the inode.
func (c *inodeCache) withInode(ctx context.Context, u use, f func(n *node, in *layout.Inode) error) error {
	return c.do1(ctx, u, func(n *node) error {
		in, err := c.load(ctx, n)
		if err != nil {
			return err
		}
		return f(n, in)
	})
}

// ifIdle calls f with n locked in mode, if that needs no message and no wait.
func (c *inodeCache) ifIdle(n *node, mode lockserver.Mode, f func()) {
	if !c.ss.be.Clerk.TryAcquire(lockserver.Request{ID: n.id(), Mode: mode}) {
		return
	}
	defer c.ss.be.Clerk.Unpin(n.id())
	n.kernel.Pinned(mode)
	if exclusive := mode == lockserver.Exclusive; n.lk.tryLock(exclusive) {
		defer n.lk.unlock(exclusive)
		f()
	}
}
