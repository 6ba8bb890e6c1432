package overtaken

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"dfs/fs/internal/rescue"
	"dfs/internal/base/boottime"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// Descriptor is what the rules need to know of an open file.
type Descriptor struct {
	guard  *Guard
	number uint64
	opener uint32           // a thread
	mapper *lineage.Process // that is charged with the write-back of mappings; nil: the descriptor itself
	user   atomic.Pointer[user]

	// These are guarded by Guard.mu.
	hasBegunFile bool // it has written while the file was empty
	isClosed     bool
	lock         *fileLock // of its last lock request
}

// user is the last thread that has used a descriptor.
type user struct {
	thread  uint32
	process *lineage.Process
}

// Init must precede all other use. No two descriptors have the same number, and none has 0.
func (d *Descriptor) Init(g *Guard, number uint64) {
	d.guard = g
	d.number = number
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
	g := d.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	d.isClosed = true
	delete(g.lostLocks, d)
	delete(g.programs, d.ownID())
}

// fileLock says who relies on the file locks of a descriptor.
type fileLock struct {
	holder Holder
	name   rescue.Entry
	heirs  []*lineage.Process // see Holder.Relier
	lostAt time.Duration      // since the boot
}

func (l *fileLock) refusal() Refusal {
	refusal := Refusal{Process: l.holder.Process, File: l.name, Cause: lockstate.LostLock}
	if len(l.heirs) > 0 {
		refusal.Process = l.heirs[0]
	}
	return refusal
}

func (l *fileLock) covers(p *lineage.Process) bool {
	return descends(p, l.holder.Process) || slices.ContainsFunc(l.heirs, func(heir *lineage.Process) bool { return descends(p, heir) })
}

// NoteLock precedes a request for a file lock through d.
func (d *Descriptor) NoteLock(r *lineage.Request, ino uint64, name rescue.Entry, isFlock bool) {
	holder := NewHolder(d.User(r), d.opener, isFlock, ino, name.Name)
	g := d.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if d.lock != nil && d.lock.holder.ID == holder.ID || g.lostLocks[d] {
		return
	}
	d.lock = &fileLock{holder: holder, name: name}
	p := g.programOf(holder.Process)
	if p.lockDirs == nil || len(p.lockDirs) >= filesMax {
		p.lockDirs = map[uint64]bool{}
	}
	p.lockDirs[name.Dir] = true
}

// LoseLock applies rule 1.
func (d *Descriptor) LoseLock() {
	g := d.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if d.lock == nil || d.isClosed || g.lostLocks[d] {
		return
	}
	d.lock.lostAt = boottime.Now()
	g.lostLocks[d] = true
	g.contested[d.lock.name.Dir] = true
	g.isArmed.Store(true)
	g.onRefuse(d.lock.refusal())
}

// Prepare does the waiting that Check needs for an operation of p. The caller holds no lock of a file.
func (g *Guard) Prepare(ctx context.Context, r *lineage.Request, p *lineage.Process) {
	for d, l := range g.copyLostLocks() {
		if l.covers(p) {
			r.Mount.AwaitCloses(ctx, l.holder.ino)
			continue
		}
		if heir := l.holder.Relier(p); heir != nil && heir.Start < l.lostAt {
			g.mu.Lock()
			d.lock.heirs = append(d.lock.heirs, heir)
			g.mu.Unlock()
		}
	}
}

func (g *Guard) copyLostLocks() map[*Descriptor]fileLock {
	g.mu.Lock()
	defer g.mu.Unlock()
	locks := map[*Descriptor]fileLock{}
	for d := range g.lostLocks {
		locks[d] = *d.lock
	}
	return locks
}
