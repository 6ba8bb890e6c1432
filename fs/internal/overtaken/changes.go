package overtaken

import (
	"slices"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// Operation is one commit.
type Operation struct {
	Session uint64           // see Tracker.Session
	By      *lineage.Process // nil for the file server's own work; Note needs it only for a write
	Through *Descriptor      // of a write that is no append
	Offset  uint64           // of that write
	Appends bool
	Changes []Change
}

// Change is what an operation does to one inode.
type Change struct {
	Old, New *layout.Inode // Old is nil for a new inode
	Modifies bool          // its contents change
	Name     rescue.Entry  // before the operation; zero if it has none, or none is known
	Unlinks  bool          // it loses that name
	Linked   rescue.Entry  // a name that it gets, or zero
}

func (c *Change) links() bool { return c.Linked != rescue.Entry{} }

// Check precedes a commit, under the locks of its inodes. It returns nil if the operation may go on.
func (t *Tracker) Check(op Operation) *Refusal {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range op.Changes {
		if c.Old != nil {
			t.compare(t.find(c.Old.Ino, c.Name), c.Old)
		}
	}
	if op.By == nil {
		return nil
	}
	if refusal := t.refusalOf(op.By); refusal != nil {
		if slices.ContainsFunc(op.Changes, t.isMoreThanSavingAs) {
			return refusal
		}
		t.noteMade(op.Changes)
	}
	for _, c := range op.Changes {
		destroys := c.Unlinks || c.Modifies && !op.Appends
		if a := t.find(c.New.Ino, c.Name).authorOf(op.By); destroys && a != nil && a.state == behind {
			t.refuse(a.program, c.Name, lockstate.ChangedWhole)
			return new(a.program.refusal)
		}
	}
	return nil
}

// isMoreThanSavingAs reports whether a change is more than a refused program may do. A new file in a contested directory
// can do harm too: SQLite would roll its database back from a stale journal.
func (t *Tracker) isMoreThanSavingAs(c Change) bool {
	mtime, isMade := t.made[c.New.Ino]
	if isOwn := c.Old == nil || isMade && c.Old.Mtime == mtime; isOwn {
		return t.contested[c.Linked.Dir]
	}
	return c.Modifies || c.Unlinks || c.links()
}

// noteMade follows the check of a refused program's operation.
func (t *Tracker) noteMade(changes []Change) {
	if len(t.made) >= filesMax {
		clear(t.made)
	}
	for _, c := range changes {
		if mtime, isMade := t.made[c.New.Ino]; c.Old == nil || isMade && c.Old.Mtime == mtime {
			t.made[c.New.Ino] = c.New.Mtime
		}
	}
}

// Note follows a commit, under the same locks.
func (t *Tracker) Note(op Operation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range op.Changes {
		if c.Modifies && op.Through != nil && op.By != nil {
			t.noteWrite(op, c)
		}
		f := t.find(c.New.Ino, c.Name)
		if f == nil {
			continue
		}
		t.setVersion(f, c.New)
		if op.Session != t.Session() {
			f.doubt(true)
		}
		if c.Unlinks && f.name == c.Name {
			t.noteUnlink(f, c)
		}
	}
	for _, c := range op.Changes { // apart, because an exchange frees both names first
		switch f := t.inodes[c.New.Ino]; {
		case !c.links():
		case f != nil && f.name == rescue.Entry{}:
			t.setName(f, c.Linked)
		default:
			t.forget(t.names[c.Linked]) // of a file that another mount has removed
		}
	}
}

func (t *Tracker) noteUnlink(f *file, c Change) {
	for _, a := range f.authors {
		a.program.endRefusal(f.name)
	}
	t.setName(f, rescue.Entry{})
	if c.New.Nlink == 0 {
		t.forget(f)
	}
}

func (t *Tracker) noteWrite(op Operation, c Change) {
	p := t.programOf(op.By)
	f := t.find(c.New.Ino, c.Name)
	if f == nil {
		f = new(file)
		t.setVersion(f, c.New)
	}
	if f.name == (rescue.Entry{}) {
		t.setName(f, c.Name)
	}
	a := f.authorOf(op.By)
	if a == nil {
		a = new(author)
		f.authors = append(f.authors, a)
		p.files++
	}
	a.program = p
	a.filesThen = p.files
	a.state = current
	d := op.Through
	d.hasBegunFile = d.hasBegunFile || c.Old.Size == 0
	switch overwrites := op.Offset < c.Old.Size; {
	case overwrites && d.hasBegunFile:
		a.overwroteNew = d
	case overwrites:
		a.overwroteOld = true
	}
}
