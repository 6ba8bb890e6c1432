package overtaken

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/fs/internal/rescue"
	"dfs/internal/base/boottime"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// Descriptor is what the rules need to know of an open file.
type Descriptor struct {
	tracker *Tracker
	number  uint64
	opener  uint32           // a thread
	mapper  *lineage.Process // that is charged with the write-back of mappings; nil: the descriptor itself
	user    atomic.Pointer[user]

	// These are guarded by Tracker.mu. The last three stay as they are once the lock is lost.
	hasBegunFile bool // the file was empty at its open, or at one of its writes
	isClosed     bool
	holder       *Holder // of its last file lock
	lockName     rescue.Entry
	lostAt       time.Duration // since the boot
}

// user is the last thread that has used a descriptor.
type user struct {
	thread  uint32
	process *lineage.Process
}

// Init must precede all other use. No two descriptors have the same number, and none has 0.
func (d *Descriptor) Init(t *Tracker, number uint64, isEmpty bool) {
	d.tracker = t
	d.number = number
	d.hasBegunFile = isEmpty
}

// NoteOpener precedes the reply to a kernel's open.
func (d *Descriptor) NoteOpener(r *lineage.Request, mayMap bool) {
	d.opener = r.Thread
	if mayMap {
		d.mapper = Caller(r)
	}
}

// User returns the process that acts in a request through d. It reads /proc only when the thread changes.
func (d *Descriptor) User(r *lineage.Request) *lineage.Process {
	if last := d.user.Load(); last != nil && last.thread == r.Thread && last.thread != 0 {
		return last.process
	}
	p := Caller(r)
	if p == nil {
		p = d.asProgram(r.Process().Name)
	}
	d.user.Store(&user{thread: r.Thread, process: p})
	return p
}

// Mapper returns the process that acts in a write-back, for which the kernel names none.
func (d *Descriptor) Mapper() *lineage.Process {
	if d.mapper == nil || d.mapper.HasEnded() {
		return d.asProgram("mapping")
	}
	return d.mapper
}

func (d *Descriptor) ownID() lineage.ID { return lineage.ID{Start: time.Duration(d.number)} }

func (d *Descriptor) asProgram(name string) *lineage.Process {
	p := &lineage.Process{ID: d.ownID(), Name: name}
	p.Program = p
	return p
}

// Close follows the last close of d.
func (d *Descriptor) Close() {
	t := d.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	d.isClosed = true
	delete(t.lostLocks, d)
	delete(t.programs, d.ownID())
}

// NoteLock follows the grant of a file lock through d. dir is the file's directory.
func (d *Descriptor) NoteLock(r *lineage.Request, dir uint64, l Lock) {
	caller := d.User(r)
	t := d.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	holder := NewHolder(d.holder, caller, d.opener, l)
	if holder == d.holder || t.lostLocks[d] {
		return
	}
	d.holder = holder
	d.lockName = rescue.Entry{Dir: dir, Name: l.Name}
	p := t.programOf(holder.Process)
	if p.lockDirs == nil || len(p.lockDirs) >= filesMax {
		p.lockDirs = map[uint64]bool{}
	}
	p.lockDirs[dir] = true
}

// LoseLock applies rule 1.
func (d *Descriptor) LoseLock() {
	t := d.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if d.holder == nil || d.isClosed || t.lostLocks[d] {
		return
	}
	d.lostAt = boottime.Now()
	t.lostLocks[d] = true
	t.contested[d.lockName.Dir] = true
	t.isArmed.Store(true)
	t.onRefuse(d.lockRefusal())
}

func (d *Descriptor) lockRefusal() Refusal {
	return Refusal{Process: d.holder.Living(), File: d.lockName, Cause: lockstate.LostLock}
}

// Prepare does the waiting that Check needs for an operation of p. The caller holds no lock of a file.
func (t *Tracker) Prepare(ctx context.Context, r *lineage.Request, p *lineage.Process) {
	t.mu.Lock()
	lost := make(map[*Holder]time.Duration, len(t.lostLocks))
	for d := range t.lostLocks {
		lost[d.holder] = d.lostAt
	}
	t.mu.Unlock()
	for holder, lostAt := range lost {
		holder.FindHeir(p, lostAt)
		if holder.Covers(p) {
			r.Mount.AwaitCloses(ctx, holder.lock.Ino)
		}
	}
}
