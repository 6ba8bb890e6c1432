package fuse

import (
	"path"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs"
)

// In the second pass of a rename (again.go) it is known that a LOOKUP of the new name follows that of the old one. So both directories are held from the one to
// the other, and what the kernel answers by itself is true of one moment. It does not tell when it has done so: a hold ends with the RENAME, with
// another LOOKUP of the task, or in time.
const (
	// holdForNewName bounds the time from the LOOKUP of the old name to the answer about the new one.
	holdForNewName = time.Second
	// holdAfterNewName is left to a kernel that knew another inode by the new name, and so looks it up once more.
	holdAfterNewName = 20 * time.Millisecond
)

// holds are those of tasks.
type holds struct {
	tasks sync.Map // pid to *hold
}

type hold struct {
	to     entryName
	until  time.Time // at the latest
	ends   *time.Timer
	looked atomic.Bool // for the new name, once
}

// beforeLookup begins a hold if r, a LOOKUP, is for the old name of a rename in its second pass.
func (c *conn) beforeLookup(r *inflight, at entryName) error {
	if h := c.holds.of(r.pid); h != nil && h.to == at {
		h.ends.Reset(time.Until(h.until))
		r.caller.Holds = true
		return nil
	}
	c.holds.end(r.pid)
	holder, can := c.fs.(fs.NameHolder)
	to, again := c.passes.awaits(r.pid)
	if !can || !again || to == at {
		return nil
	}
	if from, _, how := renameCallOf(r.pid); how == noRename || path.Base(from) != at.name {
		return nil
	}
	release, err := holder.HoldNames(r, fs.Ino(at.dir), fs.Ino(to.dir))
	if err == nil {
		c.holds.begin(r.pid, to, release)
		r.caller.Holds = true
	}
	return err
}

func (s *holds) begin(pid uint32, to entryName, release func()) {
	h := &hold{to: to, until: time.Now().Add(holdForNewName)}
	h.ends = time.AfterFunc(holdForNewName, sync.OnceFunc(func() {
		s.tasks.CompareAndDelete(pid, h)
		release()
	}))
	s.tasks.Store(pid, h)
}

// of is the hold of a task; nil: it has none.
func (s *holds) of(pid uint32) *hold {
	found, _ := s.tasks.Load(pid)
	h, _ := found.(*hold)
	return h
}

// lookedUp is called when a LOOKUP is answered. Without the old name the call is over.
func (s *holds) lookedUp(pid uint32, at entryName, found bool) {
	switch h := s.of(pid); {
	case h == nil, h.to != at && found:
	case h.to == at && !h.looked.Swap(true):
		h.ends.Reset(holdAfterNewName)
	default:
		s.end(pid)
	}
}

func (s *holds) end(pid uint32) {
	if h := s.of(pid); h != nil {
		s.tasks.Delete(pid)
		h.ends.Reset(0)
	}
}
