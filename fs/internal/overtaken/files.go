package overtaken

import (
	"slices"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// file is the version that this mount has last left under a name, and the programs that have written there.
type file struct {
	ino          uint64
	mtime, ctime layout.Time
	mayBeUndone  bool
	writers      []*writer
}

// writer is what is known of one program's writes to one file.
type writer struct {
	program    *program
	turn       int // program.written at its last write
	state      writerState
	overwrites bool        // it has changed bytes that it found in the file
	builder    *Descriptor // through which it has begun the file, and changed its own bytes
}

type writerState uint8

const (
	current writerState = iota
	inDoubt             // a session has ended since its last write
	behind              // and another mount has changed the file
)

// isInPlace is false for a program that went back only while it saved a whole file, as the writer of a ZIP file does.
func (w *writer) isInPlace() bool { return w.overwrites || w.builder != nil && !w.builder.isClosed }

// isForeign reports whether another mount has made in. An undone change leaves some earlier version, of which only the
// order is known.
func (f *file) isForeign(in *layout.Inode) bool {
	if f.mayBeUndone {
		return f.ctime.Before(in.Ctime)
	}
	return f.ino != in.Ino || f.mtime != in.Mtime
}

func (f *file) setVersion(in *layout.Inode) {
	f.ino, f.mtime, f.ctime = in.Ino, in.Mtime, in.Ctime
	f.mayBeUndone = false
}

func (f *file) writerOf(p *lineage.Process) *writer {
	for _, w := range f.writers {
		if w.program.ID == p.Program.ID {
			return w
		}
	}
	return nil
}

func (g *Guard) fileAt(name rescue.Entry) *file {
	if g.files[name] == nil {
		g.files[name] = new(file)
	}
	return g.files[name]
}

func (g *Guard) forgetWriters(name rescue.Entry, f *file, isGone func(*writer) bool) {
	f.writers = slices.DeleteFunc(f.writers, isGone)
	if len(f.writers) == 0 {
		delete(g.files, name)
	}
}

// Suspects returns the files of rule 2, with their inode numbers. The next session must Observe each before it takes calls.
func (g *Guard) Suspects() map[rescue.Entry]uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	suspects := map[rescue.Entry]uint64{}
	for name, f := range g.files {
		for _, w := range f.writers {
			if w.isInDoubt(name) && w.isInPlace() && !w.program.isRefused() {
				suspects[name] = f.ino
			}
		}
	}
	return suspects
}

func (w *writer) isInDoubt(name rescue.Entry) bool {
	return w.state == inDoubt && !w.program.lockDirs[name.Dir]
}

// Observe compares a file with the version that this mount has left. A nil inode could not be read, and counts as changed.
func (g *Guard) Observe(name rescue.Entry, in *layout.Inode) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.observe(name, in)
}

func (g *Guard) observe(name rescue.Entry, in *layout.Inode) {
	f := g.files[name]
	if f == nil || in != nil && !f.isForeign(in) {
		return
	}
	for _, w := range f.writers {
		if !w.isInDoubt(name) {
			continue
		}
		w.state = behind
		if w.isInPlace() {
			g.contested[name.Dir] = true
			g.refuse(w.program, name, lockstate.ChangedInPlace)
		}
	}
}

func (g *Guard) refuse(p *program, name rescue.Entry, cause lockstate.RefusalCause) {
	refusal := Refusal{Process: p.Process, File: name, Cause: cause}
	if !p.isRefused() && p.refusal != refusal {
		p.refusal = refusal
		g.onRefuse(refusal)
	}
}

// AwaitsRead reports whether a read of the file may lift rule 3 for some program.
func (g *Guard) AwaitsRead(name rescue.Entry) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.files[name]
	return f != nil && slices.ContainsFunc(f.writers, (*writer).awaitsRead)
}

func (w *writer) awaitsRead() bool { return w.state != current && !w.isInPlace() }

// NoteRead lifts rule 3 for the reader's program, and for its parent's, because a script reads with `$(cat FILE)`.
func (g *Guard) NoteRead(name rescue.Entry, reader *lineage.Process) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f := g.files[name]
	for _, p := range []*lineage.Process{reader, reader.Parent} {
		if f == nil || p == nil {
			return
		}
		w := f.writerOf(p)
		if w == nil || !w.awaitsRead() {
			continue
		}
		if w.program.refusal.File == name && !w.program.isRefused() {
			w.program.refusal = Refusal{}
		}
		g.forgetWriters(name, f, func(other *writer) bool { return other == w })
	}
}
