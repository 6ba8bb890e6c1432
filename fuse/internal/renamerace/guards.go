package renamerace

import (
	"context"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs"
	"dfs/fuse/internal/dcache"
	"dfs/fuse/internal/procfs"
)

const (
	// GuardMax bounds a guard, from the LOOKUP of the old name to the reply about the new one.
	GuardMax = time.Second
	// guardAfterNewName is the time for a kernel that had another inode at the new name, and so looks the name up
	// again.
	guardAfterNewName = 20 * time.Millisecond
)

// NameHolder is the part of fs.KernelFS that Guards needs.
type NameHolder interface {
	HoldNames(ctx context.Context, dir, other fs.Ino) (release func(), err error)
}

// Guards keeps other mounts out of both directories during the second pass of a rename, so that its two LOOKUPs see one
// state.
//
// The kernel does not report when it has answered a rename by itself. So a guard ends with the RENAME, with another
// LOOKUP of the task, or after a time.
type Guards struct {
	tracker *Tracker
	holder  NameHolder
	tasks   sync.Map // pid to *guard
}

type guard struct {
	to       dcache.Name
	deadline time.Time
	release  *time.Timer
	lookedUp atomic.Bool // the new name, at least once
}

// NewGuards returns the guards of tracker's tasks. A holder that has no locks returns a nil release function.
func NewGuards(tracker *Tracker, holder NameHolder) *Guards {
	return &Guards{tracker: tracker, holder: holder}
}

// BeforeLookup begins a guard if the task is about to look up the old name in a second pass. It reports whether the
// LOOKUP runs under a guard.
func (s *Guards) BeforeLookup(ctx context.Context, pid uint32, at dcache.Name) (guarded bool, err error) {
	if g := s.of(pid); g != nil && g.to == at {
		g.release.Reset(time.Until(g.deadline))
		return true, nil
	}
	s.End(pid)
	to, inSecondPass := s.tracker.awaitedName(pid)
	if !inSecondPass || to == at {
		return false, nil
	}
	if call, ok := (procfs.Task{PID: pid}).Rename(); !ok || path.Base(call.From) != at.Name {
		return false, nil
	}
	release, err := s.holder.HoldNames(ctx, fs.Ino(at.Dir), fs.Ino(to.Dir))
	if err != nil || release == nil {
		return false, err
	}
	s.begin(pid, to, release)
	return true, nil
}

func (s *Guards) begin(pid uint32, to dcache.Name, release func()) {
	g := &guard{to: to, deadline: time.Now().Add(GuardMax)}
	g.release = time.AfterFunc(GuardMax, sync.OnceFunc(func() {
		s.tasks.CompareAndDelete(pid, g)
		release()
	}))
	s.tasks.Store(pid, g)
}

// of returns the task's guard, or nil.
func (s *Guards) of(pid uint32) *guard {
	found, _ := s.tasks.Load(pid)
	g, _ := found.(*guard)
	return g
}

// AfterLookup ends or shortens the task's guard when a LOOKUP is answered. If the old name is missing, the call is
// over.
func (s *Guards) AfterLookup(pid uint32, at dcache.Name, found bool) {
	switch g := s.of(pid); {
	case g == nil, g.to != at && found:
	case g.to == at && !g.lookedUp.Swap(true):
		g.release.Reset(guardAfterNewName)
	default:
		s.End(pid)
	}
}

// End ends the task's guard, if it has one.
func (s *Guards) End(pid uint32) {
	if g := s.of(pid); g != nil {
		s.tasks.Delete(pid)
		g.release.Reset(0)
	}
}
