package fileconn

import (
	"cmp"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// What is remembered of the file locks that were set: a lock is lost with the node that it was set on, and the descriptors that it was set through fail then.

// Unlock is the Lock.Type that lets go.
const Unlock = 2

// LockEnd is where a lock of the whole file ends.
const LockEnd = 1<<63 - 1

// lockOwner holds locks of a file. POSIX locks go through any descriptor of it, whichever they were set through.
type lockOwner struct {
	ino, owner uint64
	flock      bool
}

// noNode is the incarnation on no node: that of locks that are lost.
const noNode = ""

// heldLocks are those of one owner, which all descriptors have that they were set through. Guarded by Conn.mu.
type heldLocks struct {
	on     string      // the incarnation that they were set on
	ranges []lockRange // apart from each other; none: all was let go
}

// lockRange is a range of bytes, both ends included.
type lockRange struct {
	start, end uint64
	kind       uint32
}

func rangeOf(l *filepb.Lock) lockRange {
	if l.GetFlock() {
		return lockRange{0, LockEnd, l.GetType()}
	}
	return lockRange{l.GetStart(), min(l.GetEnd(), LockEnd), l.GetType()}
}

// setRange is held after l was set, or let go.
func setRange(held []lockRange, l lockRange) (out []lockRange) {
	for _, h := range held {
		if h.kind == l.kind && h.start <= l.end+1 && l.start <= h.end+1 { // they become one
			l.start, l.end = min(l.start, h.start), max(l.end, h.end)
			continue
		}
		if h.start < l.start {
			out = append(out, lockRange{h.start, min(h.end, l.start-1), h.kind})
		}
		if h.end > l.end {
			out = append(out, lockRange{max(h.start, l.end+1), h.end, h.kind})
		}
	}
	if l.kind != Unlock {
		out = append(out, l)
	}
	return out
}

func (o *Open) ownerOf(l *filepb.Lock) lockOwner { return lockOwner{o.ino, l.GetOwner(), l.GetFlock()} }

// NoteLock notes that l was set, or let go, on the node of a.
func (o *Open) NoteLock(a *Attachment, l *filepb.Lock) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	owner := o.ownerOf(l)
	held := o.c.locks[owner]
	if held == nil || held.on != a.Incarnation { // those of another node stay lost for who has them
		held = &heldLocks{on: a.Incarnation}
	}
	held.ranges = setRange(held.ranges, rangeOf(l))
	if len(held.ranges) == 0 {
		delete(o.c.locks, owner)
		delete(o.locks, owner)
		return
	}
	if o.locks == nil {
		o.locks = map[lockOwner]*heldLocks{}
	}
	o.c.locks[owner], o.locks[owner] = held, held
}

// Held is what l's owner had of the range of l before it waited for l, as locks that set just that: those that it holds, and between them what is
// let go. Of a flock nothing: what was held goes before the wait (see flock(2)).
func (o *Open) Held(l *filepb.Lock) (locks []*filepb.Lock) {
	var held []lockRange
	o.c.mu.Lock()
	if h := o.c.locks[o.ownerOf(l)]; h != nil && !l.GetFlock() {
		held = slices.Clone(h.ranges)
	}
	o.c.mu.Unlock()
	slices.SortFunc(held, func(a, b lockRange) int { return cmp.Compare(a.start, b.start) })
	all := rangeOf(l)
	add := func(start, end uint64, kind uint32) {
		if start <= end {
			locks = append(locks, &filepb.Lock{Owner: l.GetOwner(), Start: start, End: end, Type: kind, Pid: l.GetPid(), Flock: l.GetFlock()})
		}
	}
	at := all.start
	for _, h := range held {
		if h.start > all.end || h.end < at {
			continue
		}
		if h.start > at {
			add(at, h.start-1, Unlock)
		}
		add(max(at, h.start), min(h.end, all.end), h.kind)
		at = h.end + 1
	}
	add(at, all.end, Unlock)
	return locks
}

// LoseLocks notes that the locks of l's owner are lost: what is done from now on through the descriptors that they were set through fails.
func (o *Open) LoseLocks(l *filepb.Lock) {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	if held := o.c.locks[o.ownerOf(l)]; held != nil {
		held.on = noNode
	}
}

// loseLocks notes that all locks set through the file are lost. o.mu is held.
func (o *Open) loseLocks() {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	for _, held := range o.locks {
		held.on = noNode
	}
}

// HoldsLocks reports whether a lock that was set through o is held or lost.
func (o *Open) HoldsLocks() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	for _, held := range o.locks {
		if len(held.ranges) > 0 {
			return true
		}
	}
	return false
}

// locksOn is the error of a descriptor with a lock on another node than that of a. o.mu is held.
func (o *Open) locksOn(a *Attachment) error {
	if len(o.locks) == 0 {
		return nil
	}
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	for _, held := range o.locks {
		if len(held.ranges) > 0 && held.on != a.Incarnation {
			return errors.New(errors.KindIO, "the file lock held through this descriptor was lost with the node that held it: close it")
		}
	}
	return nil
}

// forgetLocks forgets the locks of who used a file that is closed: they went with it. o.mu and o.c.mu are held.
func (o *Open) forgetLocks() {
	for owner, held := range o.locks {
		if o.c.locks[owner] == held {
			delete(o.c.locks, owner)
		}
	}
}
