package fs

import (
	"context"
	stderrors "errors"
	"syscall"
	"time"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
)

// childWait is how long a LOOKUP of a kernel waits for the child's lock, beyond the link's round trips.
const childWait = 10 * time.Millisecond

// openDir returns n's directory for reading, in a tx that only holds frames.
func (ss *session) openDir(ctx context.Context, t *tx, n *node) (*layout.Dir, error) {
	in, err := ss.nodes.load(ctx, n)
	if err != nil {
		return nil, err
	}
	if !in.IsDir() {
		return nil, errors.Of(errors.KindNotDir)
	}
	return layout.OpenDir(in, t.vdisk(ctx, n)), nil
}

// find looks a name up in a locked directory.
func (ss *session) find(ctx context.Context, n *node, name string) (layout.Entry, error) {
	t := ss.newTx()
	defer t.done()
	d, err := ss.openDir(ctx, t, n)
	if err != nil {
		return layout.Entry{}, err
	}
	ss.prefetch.BeforeLookup(ctx, n, d, name, n.hints.likelyChanges())
	return d.Lookup(name)
}

// search is find for the caller: who may not search a directory does not learn which names it has.
func (ss *session) search(ctx context.Context, c *Caller, n *node, name string) (layout.Entry, error) {
	in, err := ss.nodes.load(ctx, n)
	if err != nil {
		return layout.Entry{}, err
	}
	if in.IsDir() {
		if err := ss.check(ctx, c, n, in, layout.MayExec); err != nil {
			return layout.Entry{}, err
		}
	}
	return ss.find(ctx, n, name)
}

// peek looks a name up under the directory's lock alone: what decides which locks an operation takes. The operation
// looks it up again under them.
func (ss *session) peek(ctx context.Context, c *Caller, dir uint64, name string) (e layout.Entry, err error) {
	err = ss.nodes.do1(ctx, shared(dir), func(n *node) (err error) {
		e, err = ss.search(ctx, c, n, name)
		return err
	})
	return e, err
}

// Lookup finds a name. With KindNotExist the entry says whether the kernel may keep that.
//
// The child's lock. A thin client (Check) uses the attributes of the answer, so both locks are taken. A kernel may have this
// LOOKUP wait inside the directory while a revoke of the directory waits for it (section 7 of the design): so the directory's lock is let go,
// the child's is waited for at most childWait with nothing held, and failing that the attributes are read from the store without
// a lock, at an index at which the name is there. They may be old (another server may have newer ones in memory); the answer says that
// they must not be kept, and the kernel then asks GetAttr before it uses them: a stat gets the right ones (R1). The type, all that it uses without asking, never changes.
func (s *Server) Lookup(ctx context.Context, c *Caller, dir Ino, name string) (e Entry, err error) {
	err = s.query(ctx, func(ss *session) error {
		for try := (lookupTry{prefetches: c == nil || !c.Holds}); ; try.prefetches = false {
			var again bool
			e, again, err = ss.lookup(ctx, c, uint64(dir), name, &try)
			if err != nil || !again {
				return err
			}
		}
	})
	return e, err
}

// lookupTry is what one try of a lookup passes to the next.
type lookupTry struct {
	prefetches bool
	missing    uint64 // a child that did not exist; its name may have been removed meanwhile
}

func (ss *session) lookup(ctx context.Context, c *Caller, dir uint64, name string, try *lookupTry) (e Entry, again bool, err error) {
	var p pins
	if err := ss.nodes.lock(ctx, &p, shared(dir)); err != nil {
		return e, false, err
	}
	defer func() { p.unlock() }()
	n := p.of(dir)
	found, err := ss.lookupName(ctx, c, n, name)
	child := found.Ino
	if err != nil {
		if errors.Is(err, errors.KindNotExist) {
			e.NameCacheable = ss.nameCacheable(&p, n) // that there is none
		}
		return e, false, err
	}
	if child == dir {
		return ss.entryOf(&p, n, n.replyAttr(ctx, n.in.Load(), pagecoherence.Dispensable)), false, ss.answer(ctx, false)
	}
	if child == try.missing { // no other file gets its number, so the name has outlived its inode
		return e, false, ss.entryError(ctx, entryAt{dir, name}, staleInode(child))
	}
	if try.prefetches {
		if b := ss.prefetch.Access(dir, found, prefetch.Attrs); b != nil {
			p.unlock()
			b.Wait(ctx)
			return e, true, nil
		}
	}
	if e, ok, err := ss.childHeld(ctx, entryAt{dir, name}, child); ok || err != nil {
		e.NameCacheable = ss.nameCacheable(&p, n)
		if err == nil {
			err = ss.answer(ctx, false)
		}
		return e, false, ss.entryError(ctx, entryAt{dir, name}, err)
	}
	ss.nodes.noteEntry(child, entryAt{dir, name})
	nameIndex := ss.nodes.minIndex(n.id())
	p.unlock()
	if c != nil && c.Check {
		e, again, err = ss.lookupBoth(ctx, c, dir, child, name)
	} else {
		e, err = ss.lookupLoose(ctx, dir, found, name, nameIndex)
	}
	if isNoInode(err) {
		try.missing = child
		return e, true, nil
	}
	return e, again, err
}

func isNoInode(err error) bool { return stderrors.Is(err, lockstate.ErrNoInode) }

// entryError converts the error of locking or loading the inode of an entry that still exists. A missing inode is
// damage then, except for the ".." of a removed directory.
func (ss *session) entryError(ctx context.Context, at entryAt, err error) error {
	if !isNoInode(err) || at.name == ".." {
		return err
	}
	if err := ss.answer(ctx, false); err != nil { // without a lease, the cached entry proves nothing
		return err
	}
	return errors.New(errors.KindCorrupt, "the entry %q of directory %d is damaged: %v; run dfs fsck", at.name, at.dir, err)
}

// HoldNames implements KernelFS.
func (s *Server) HoldNames(ctx context.Context, dir, other Ino) (release func(), err error) {
	dirs := []uint64{uint64(dir), uint64(other)}
	err = s.do(ctx, func(ss *session) (err error) {
		bctx, cancel := ss.bound(ctx)
		defer cancel()
		if release, err = ss.nodes.pinShared(bctx, dirs); err != nil {
			return ss.waited(ctx, err, "waiting for locks")
		}
		for _, ino := range dirs {
			n := ss.nodes.get(ino)
			n.kernel.Pinned(lockserver.Shared) // so a revoke, which waits for the pin, admits lookups
			ss.nodes.put(n)
		}
		return nil
	})
	return release, err
}

// lookupName finds a name, "." and ".." among them, in n, locked.
func (ss *session) lookupName(ctx context.Context, c *Caller, n *node, name string) (e layout.Entry, err error) {
	in, err := ss.nodes.load(ctx, n)
	if err != nil {
		return e, err
	}
	if !in.IsDir() {
		return e, errors.Of(errors.KindNotDir)
	}
	if err := ss.check(ctx, c, n, in, layout.MayExec); err != nil {
		return e, err
	}
	switch name {
	case ".":
		return layout.Entry{Ino: n.ino}, nil
	case "..":
		return layout.Entry{Ino: in.Parent}, nil
	}
	return ss.find(ctx, n, name)
}

func (ss *session) nameCacheable(p *pins, dir *node) bool {
	dir.kernel.NoteNames() // before the look: PrepareRevoke forbids first and looks at this afterwards
	return p.cacheable(dir.ino)
}

// childHeld answers about an inode whose lock is held already and free to use.
func (ss *session) childHeld(ctx context.Context, at entryAt, ino uint64) (e Entry, ok bool, err error) {
	id := lockserver.LockID(ino)
	if !ss.be.Clerk.TryAcquire(lockserver.Request{ID: id, Mode: lockserver.Shared}) {
		return e, false, nil
	}
	defer ss.be.Clerk.Unpin(id)
	n := ss.nodes.get(ino)
	defer ss.nodes.put(n)
	n.seen(at)
	n.kernel.Pinned(lockserver.Shared)
	// The ilock of a child below the directory is out of order: it is not waited for.
	if !n.lk.tryLock(false) {
		// A committed inode never changes in place, so without the ilock its last committed state is right too.
		if in := n.in.Load(); in != nil && in != freedInode {
			if err := ss.nodes.verify(n); err != nil {
				return e, false, err
			}
			return Entry{Attr: n.replyAttr(ctx, in, pagecoherence.Dispensable), AttrCacheable: n.kernel.CacheAttrs()}, true, nil
		}
		return e, false, nil
	}
	defer n.lk.unlock(false)
	in, err := ss.nodes.load(ctx, n)
	if err != nil {
		return e, false, err
	}
	return Entry{Attr: n.replyAttr(ctx, in, pagecoherence.Dispensable), AttrCacheable: n.kernel.CacheAttrs()}, true, nil
}

// lookupBoth answers with both locks held.
func (ss *session) lookupBoth(ctx context.Context, c *Caller, dir, child uint64, name string) (e Entry, again bool, err error) {
	var p pins
	if err := ss.nodes.lock(ctx, &p, shared(dir), shared(child)); err != nil {
		return e, false, err
	}
	defer p.unlock()
	now, err := ss.lookupName(ctx, c, p.of(dir), name)
	if err != nil || now.Ino != child {
		return e, err == nil, err
	}
	in, err := ss.nodes.load(ctx, p.of(child))
	if err != nil {
		return e, false, err
	}
	e = ss.entryOf(&p, p.of(child), p.of(child).replyAttr(ctx, in, pagecoherence.Dispensable))
	e.NameCacheable = ss.nameCacheable(&p, p.of(dir))
	return e, false, ss.answer(ctx, false)
}

// lookupLoose answers a kernel about a child whose lock is not held; see Lookup.
func (ss *session) lookupLoose(ctx context.Context, dir uint64, found layout.Entry, name string,
	nameIndex uint64) (e Entry, err error) {
	child := found.Ino
	wctx, cancel := context.WithTimeout(away.Optional(ctx), childWait+ss.prefetch.Rules().Patience)
	req := lockserver.Request{ID: lockserver.LockID(child), Mode: lockserver.Shared}
	n := ss.nodes.get(child)
	defer ss.nodes.put(n)
	n.readHints.Found(found.Type)
	err = ss.nodes.acquire(wctx, n, shared(child), req)
	cancel()
	if err == nil {
		// Sticky: the next round finds it held, unless it goes at once.
		defer ss.be.Clerk.Unpin(req.ID)
		if e, ok, err := ss.childHeld(ctx, entryAt{dir, name}, child); ok {
			return e, ss.answer(ctx, false)
		} else if err != nil {
			return e, err
		}
	} else if isSessionEnd(err) || ctx.Err() != nil {
		return e, err
	}
	e, err = ss.childLoose(ctx, entryAt{dir, name}, child, nameIndex)
	if err != nil {
		return e, err
	}
	return e, ss.answer(ctx, false)
}

// childLoose answers about an inode without waiting for its lock. That can make the kernel discard all replies in flight,
// so it must precede the first reply under the lock. If the lock has arrived during the read, the answer uses it.
func (ss *session) childLoose(ctx context.Context, at entryAt, ino, minIndex uint64) (e Entry, err error) {
	n := ss.nodes.get(ino)
	defer ss.nodes.put(n)
	in, err := ss.loadLoose(ctx, ino, minIndex)
	if err != nil {
		return e, err
	}
	var isLoaded bool
	n.kernel.DelayReplies(func() {
		isLoaded = n.in.Load() != nil
		if !isLoaded {
			e.Attr = n.replyAttr(ctx, in, pagecoherence.Unlocked)
		}
	})
	if !isLoaded {
		return e, nil
	}
	if held, ok, err := ss.childHeld(ctx, at, ino); ok || err != nil {
		return held, err
	}
	return Entry{Attr: n.replyAttr(ctx, in, pagecoherence.Unlocked)}, nil // the lock is being revoked
}

// loadLoose returns an inode without its lock, at or after minIndex: from here while it is here, because the lock may only be on its way out, and the store
// not know the last changes yet. A kernel that is told an older, smaller size drops what a mapping has stored behind it.
func (ss *session) loadLoose(ctx context.Context, ino, minIndex uint64) (*layout.Inode, error) {
	n := ss.nodes.get(ino)
	defer ss.nodes.put(n)
	if in := n.in.Load(); in != nil && in != freedInode {
		if err := ss.nodes.verify(n); err != nil {
			return nil, err
		}
		n.kernel.NoteAttrs() // a revoke under way drops them with the others
		return in, nil
	}
	in, err := ss.nodes.fetchInode(ctx, ino, max(minIndex, ss.nodes.minIndex(n.id()))) // that index is of after the look
	if err == nil {
		n.kernel.NoteSize(in.Size)
	}
	return in, err
}

// checkDirWrite is the permission to change entries of a directory.
func (ss *session) checkDirWrite(ctx context.Context, c *Caller, n *node, in *layout.Inode) error {
	return ss.check(ctx, c, n, in, layout.MayWrite|layout.MayExec)
}

// checkSticky is the sticky bit's rule for taking a name away. A kernel has applied it to what it had looked up, if to anything: by now the name may
// be another's.
func checkSticky(c *Caller, dir, victim *layout.Inode) error {
	if c.limited() && !layout.MayDelete(c.cred(), dir.Mode, dir.UID, victim.UID) && !c.owns(victim) {
		return errors.Of(errors.KindPermission)
	}
	return nil
}

// checkName refuses what cannot be made, renamed or removed.
func checkName(name string) error {
	if len(name) > layout.NameMax {
		return errors.Of(errors.KindNameTooLong)
	}
	if name == "" || name == "." || name == ".." {
		return errors.New(errors.KindInvalid, "%q is no name of an entry", name)
	}
	for i := range len(name) {
		if name[i] == '/' || name[i] == 0 {
			return errors.New(errors.KindInvalid, "a name holds a slash or a zero byte")
		}
	}
	return nil
}

const typeMask = uint32(syscall.S_IFMT)
