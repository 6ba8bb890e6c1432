package overtaken

import (
	"slices"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// file is the version of a file that this mount has last seen, and the programs that have written the file.
type file struct {
	name         rescue.Entry // zero if it has none yet
	ino          uint64
	mtime, ctime layout.Time
	mayBeUndone  bool
	authors      []*author
}

// author is what is known of one program's writes to one file.
type author struct {
	program   *program
	filesThen int // program.files at its last write
	state     authorState

	overwroteOld bool        // it has changed bytes that it found in the file
	overwroteNew *Descriptor // through which it has begun the file, and changed its own bytes
}

type authorState uint8

const (
	current authorState = iota
	inDoubt             // a session has ended since it has written or read the file
	behind              // and another mount has changed the file
)

// isInPlace is false for a program that went back only while it saved a whole file, as the writer of a ZIP file does.
func (a *author) isInPlace() bool {
	return a.overwroteOld || a.overwroteNew != nil && !a.overwroteNew.isClosed
}

func (a *author) awaitsRead() bool { return a.state != current && !a.isInPlace() }

func (f *file) isInDoubt(a *author) bool {
	return a.state == inDoubt && !a.program.lockDirs[f.name.Dir]
}

func (f *file) doubt(mayBeUndone bool) {
	f.mayBeUndone = f.mayBeUndone || mayBeUndone
	for _, a := range f.authors {
		a.state = max(a.state, inDoubt)
	}
}

// isForeign reports whether another mount has made in. An undone change leaves some earlier version, of which only the
// order is known.
func (f *file) isForeign(in *layout.Inode) bool {
	if f.mayBeUndone {
		return f.ctime.Before(in.Ctime)
	}
	return f.ino != in.Ino || f.mtime != in.Mtime
}

// authorOf returns nil unless p's program has written f. Both may be nil.
func (f *file) authorOf(p *lineage.Process) *author {
	if f == nil || p == nil {
		return nil
	}
	for _, a := range f.authors {
		if a.program.ID == p.Program.ID {
			return a
		}
	}
	return nil
}

// find returns the record of an inode, or else that of the file which it has replaced, or nil.
func (t *Tracker) find(ino uint64, name rescue.Entry) *file {
	if f := t.inodes[ino]; f != nil {
		return f
	}
	return t.names[name]
}

func (t *Tracker) setVersion(f *file, in *layout.Inode) {
	if f.ino != in.Ino {
		delete(t.inodes, f.ino)
		t.inodes[in.Ino] = f
	}
	f.ino, f.mtime, f.ctime = in.Ino, in.Mtime, in.Ctime
	f.mayBeUndone = false
}

// setName gives f a name or none, and forgets the file that had this name.
func (t *Tracker) setName(f *file, name rescue.Entry) {
	delete(t.names, f.name)
	f.name = name
	if name != (rescue.Entry{}) {
		t.forget(t.names[name])
		t.names[name] = f
	}
}

func (t *Tracker) forget(f *file) {
	if f != nil {
		delete(t.inodes, f.ino)
		delete(t.names, f.name)
	}
}

// Suspects returns the files of rule 2, with their inode numbers. The next session must Judge each before it takes calls.
func (t *Tracker) Suspects() map[rescue.Entry]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	suspects := map[rescue.Entry]uint64{}
	for name, f := range t.names {
		for _, a := range f.authors {
			if f.isInDoubt(a) && a.isInPlace() && !a.program.isRefusedForGood() {
				suspects[name] = f.ino
			}
		}
	}
	return suspects
}

// Judge compares a suspect with the version that is remembered. A nil inode could not be read, and counts as changed.
func (t *Tracker) Judge(name rescue.Entry, in *layout.Inode) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.compare(t.names[name], in)
}

func (t *Tracker) compare(f *file, in *layout.Inode) {
	if f == nil || in != nil && !f.isForeign(in) {
		return
	}
	for _, a := range f.authors {
		if !f.isInDoubt(a) {
			continue
		}
		a.state = behind
		if a.isInPlace() && !a.program.HasEnded() {
			t.contested[f.name.Dir] = true
			t.refuse(a.program, f.name, lockstate.ChangedInPlace)
		}
	}
}

// See notes the version that an open or a read has found, under the inode's lock. A later fence then blames nobody for
// it. See reports whether NoteRead may lift rule 3 for some program.
func (t *Tracker) See(session uint64, name rescue.Entry, in *layout.Inode) (awaitsRead bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.find(in.Ino, name)
	if f == nil || session != t.Session() {
		return false
	}
	t.compare(f, in)
	t.setVersion(f, in)
	return slices.ContainsFunc(f.authors, (*author).awaitsRead)
}

// NoteRead lifts rule 3 for the reader's program, and for its parent's, because a script reads with `$(cat FILE)`.
func (t *Tracker) NoteRead(session, ino uint64, reader *lineage.Process) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.inodes[ino]
	for _, a := range []*author{f.authorOf(reader), f.authorOf(reader.Parent)} {
		if a == nil || !a.awaitsRead() || session != t.Session() {
			continue
		}
		a.state = current
		a.program.endRefusal(f.name)
	}
}

// endRefusal takes a refusal by rule 3 out of the status.
func (p *program) endRefusal(name rescue.Entry) {
	if p.refusal.File == name && !p.isRefusedForGood() {
		p.refusal = Refusal{}
	}
}
