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
	// HoldMax bounds a hold, from the LOOKUP of the old name to the reply about the new one.
	HoldMax = time.Second
	// holdAfterNewName is the time for a kernel that had another inode at the new name, and so looks the name up again.
	holdAfterNewName = 20 * time.Millisecond
)

// Holds keeps other mounts out of both directories during the second pass of a rename, so that its two LOOKUPs see one state.
//
// The kernel does not report when it has answered a rename by itself. So a hold ends with the RENAME, with another LOOKUP of
// the task, or after a time.
type Holds struct {
	tracker *Tracker
	holder  fs.NameHolder
	tasks   sync.Map // pid to *hold
}

type hold struct {
	to       dcache.Name
	deadline time.Time
	release  *time.Timer
	lookedUp atomic.Bool // the new name, at least once
}

// NewHolds returns the holds of tracker's tasks. A holder that has no locks returns a nil release function.
func NewHolds(tracker *Tracker, holder fs.NameHolder) *Holds {
	return &Holds{tracker: tracker, holder: holder}
}

// BeforeLookup begins a hold if the task is about to look up the old name in a second pass. It reports whether the LOOKUP
// runs under a hold.
func (s *Holds) BeforeLookup(ctx context.Context, pid uint32, at dcache.Name) (held bool, err error) {
	if h := s.of(pid); h != nil && h.to == at {
		h.release.Reset(time.Until(h.deadline))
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

func (s *Holds) begin(pid uint32, to dcache.Name, release func()) {
	h := &hold{to: to, deadline: time.Now().Add(HoldMax)}
	h.release = time.AfterFunc(HoldMax, sync.OnceFunc(func() {
		s.tasks.CompareAndDelete(pid, h)
		release()
	}))
	s.tasks.Store(pid, h)
}

// of returns the task's hold, or nil.
func (s *Holds) of(pid uint32) *hold {
	found, _ := s.tasks.Load(pid)
	h, _ := found.(*hold)
	return h
}

// AfterLookup ends or shortens the task's hold when a LOOKUP is answered. If the old name is missing, the call is over.
func (s *Holds) AfterLookup(pid uint32, at dcache.Name, found bool) {
	switch h := s.of(pid); {
	case h == nil, h.to != at && found:
	case h.to == at && !h.lookedUp.Swap(true):
		h.release.Reset(holdAfterNewName)
	default:
		s.End(pid)
	}
}

// End ends the task's hold, if it has one.
func (s *Holds) End(pid uint32) {
	if h := s.of(pid); h != nil {
		s.tasks.Delete(pid)
		h.release.Reset(0)
	}
}
