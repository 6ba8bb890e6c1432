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
	By      *lineage.Process // nil for the file server's own work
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
func (g *Guard) Check(op Operation) *Refusal {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range op.Changes {
		if c.Old != nil {
			g.observe(c.Name, c.Old)
		}
	}
	if op.By == nil {
		return nil
	}
	if refusal := g.refusalOf(op.By); refusal != nil {
		if slices.ContainsFunc(op.Changes, g.isClosedToRefused) {
			return refusal
		}
		g.noteMade(op.Changes)
	}
	for _, c := range op.Changes {
		f := g.files[c.Name]
		if destroys := c.Unlinks || c.Modifies && !op.Appends; f == nil || !destroys {
			continue
		}
		if w := f.writerOf(op.By); w != nil && w.state == behind {
			g.refuse(w.program, c.Name, lockstate.ChangedWhole)
			return new(w.program.refusal)
		}
	}
	return nil
}

// isClosedToRefused reports whether a change is more than a refused program may do. A new file in a contested directory
// can do harm too: SQLite would roll its database back from a stale journal.
func (g *Guard) isClosedToRefused(c Change) bool {
	isOwn := c.Old == nil || g.made[c.Old.Ino]
	if isOwn {
		return g.contested[c.Linked.Dir]
	}
	return c.Modifies || c.Unlinks || c.links()
}

func (g *Guard) noteMade(changes []Change) {
	if len(g.made) >= filesMax {
		clear(g.made)
	}
	for _, c := range changes {
		if c.Old == nil {
			g.made[c.New.Ino] = true
		}
	}
}

// Note follows a commit, under the same locks.
func (g *Guard) Note(op Operation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var room [2][]*writer
	moving := room[:0] // for each name that an inode gets, the writers that come with it
	for _, c := range op.Changes {
		if c.Modifies && op.Through != nil && op.By != nil && c.Name != (rescue.Entry{}) {
			g.noteWrite(op, c)
		}
		var writers []*writer
		if f := g.files[c.Name]; f != nil {
			f.setVersion(c.New)
			if c.Unlinks {
				writers = g.takeWriters(c.Name, f)
			}
		}
		if c.links() {
			moving = append(moving, writers)
		}
	}
	for _, c := range op.Changes {
		if c.links() {
			g.noteLink(c, moving[0])
			moving = moving[1:]
		}
	}
}

func (g *Guard) noteWrite(op Operation, c Change) {
	p := g.programOf(op.By)
	f := g.fileAt(c.Name)
	w := f.writerOf(op.By)
	if w == nil {
		w = &writer{program: p}
		f.writers = append(f.writers, w)
		p.written++
	}
	w.program = p
	w.turn = p.written
	w.state = current
	d := op.Through
	d.hasBegunFile = d.hasBegunFile || c.Old.Size == 0
	switch overwrites := op.Offset < c.Old.Size; {
	case overwrites && d.hasBegunFile:
		w.builder = d
	case overwrites:
		w.overwrites = true
	}
}

// takeWriters follows the removal of a name. A writer that is behind stays, so that it cannot replace the name's next
// file either.
func (g *Guard) takeWriters(name rescue.Entry, f *file) (taken []*writer) {
	g.forgetWriters(name, f, func(w *writer) bool {
		if w.state != behind {
			taken = append(taken, w)
		}
		return w.state != behind
	})
	return taken
}

func (g *Guard) noteLink(c Change, writers []*writer) {
	if len(writers) == 0 && g.files[c.Linked] == nil {
		return
	}
	f := g.fileAt(c.Linked)
	f.writers = slices.DeleteFunc(f.writers, func(w *writer) bool { return w.state != behind }) // of a file that another mount has removed
	f.writers = append(f.writers, writers...)
	f.setVersion(c.New)
}
