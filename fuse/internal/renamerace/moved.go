package renamerace

import (
	"time"

	"dfs/fuse/internal/dcache"
	"dfs/fuse/internal/procfs"
)

// This file has the rule that needs no view of the caller. The kernel reports a false success only if a task holds an
// inode under one name, and then finds it under another. So the mount looks for just that.

const (
	// recentMax is the size of the tables in recent. Of two keys with the same remainder, the older one is forgotten.
	recentMax = 1 << 8
	// unseenMemory replaces dcache.LossMemory for a call that may be no rename. It is shorter, because the kernel does not
	// restart mkdir, mknod, symlink or link. Those then fail with ESTALE instead of EEXIST.
	unseenMemory = time.Second
)

// recent is what JudgeMove knows besides the tasks.
type recent struct {
	// anonymous has the last LOOKUP of each inode by a task in another pid namespace. All of those have the pid 0.
	anonymous [recentMax]Lookup
	changes   [recentMax]localChange // by directory
}

// localChange is this mount's last RENAME into a directory, or removal in it.
type localChange struct {
	dir uint64
	at  time.Time
}

func (r *recent) changedAfter(dir uint64, t time.Time) bool {
	change := r.changes[dir%recentMax]
	return change.dir == dir && change.at.After(t)
}

// JudgeMove takes a LOOKUP that has found an inode, and that Judge has let pass. It stops the call if the task may be
// renaming that same inode from a name which has lost it. isGone reports whether a name no longer leads to the inode.
func (tr *Tracker) JudgeMove(pid uint32, l Lookup, isGone func(dcache.Name) bool) Verdict {
	former, isCached, ok := tr.formerName(pid, l)
	age := l.Began.Sub(former.Until)
	if !ok || age > dcache.LossMemory {
		return Reply
	}
	kind := tr.classify(pid, l.At.Name)
	if kind == None && (procfs.Task{PID: pid}).IsRingWorker() { // /proc shows the call that has started the worker
		kind = Unknown
	}
	// Judge has restarted such a rename after any loss of names, and a second pass takes no name from the cache.
	isRestarted := isCached && (kind == Move || kind == Exchange)
	if kind == None || isRestarted || kind == Unknown && age > unseenMemory || !isGone(former.Name) {
		return Reply
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	t, isKnown := tr.tasks[pid]
	if !isKnown {
		return Restart
	}
	verdict := t.stopAtMoved(kind, former.Name)
	tr.tasks[pid] = t
	return verdict
}

// stopAtMoved judges t.last, which has found the inode that former has lost.
func (t *task) stopAtMoved(kind Kind, former dcache.Name) Verdict {
	hasEqualNames := kind == SameName || kind == SameNameFirst
	foundTwiceInSecondPass := t.pass == ending && t.before.At == former && t.before.Unique > t.refusedAt
	if hasEqualNames && foundTwiceInSecondPass && !t.last.IsDir { // so this LOOKUP is of the new name
		t.to, t.hidden = t.last.At, t.last.Ino
		return Hide
	}
	t.before = Lookup{} // the next pass may begin with the same LOOKUP
	return Restart
}

// formerName returns another name under which the task may hold the inode that l has found. The task has that name
// either from its previous LOOKUP, or from the kernel's cache.
func (tr *Tracker) formerName(pid uint32, l Lookup) (former dcache.HeldName, isCached, ok bool) {
	l.replied = time.Now()
	cached, isLost := tr.history.TakeLostName(l.Ino)
	tr.mu.Lock()
	previous := tr.tasks[pid].before
	if pid == 0 {
		slot := &tr.recent.anonymous[l.Ino%recentMax]
		previous, *slot = *slot, l
	}
	// A rename has both directories locked in the kernel, so no local change comes between its LOOKUPs.
	changedHere := tr.recent.changedAfter(previous.At.Dir, previous.Began) || tr.recent.changedAfter(l.At.Dir, previous.Began)
	tr.mu.Unlock()
	foundItElsewhere := previous.Ino == l.Ino && previous.At != l.At
	if foundItElsewhere && !changedHere && previous.mayHaveChanged(tr.history, l.replied) {
		return dcache.HeldName{Name: previous.At, Until: previous.replied}, false, true
	}
	return cached, true, isLost && cached.Name != l.At
}
