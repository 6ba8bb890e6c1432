package rescue

import (
	"sync"
	"sync/atomic"

	"dfs/internal/vocab/away"
)

// partialsMax is the number of files with lost contents from which the next loss makes the Interlock forget them.
const partialsMax = 1 << 16

// Interlock refuses the calls that would destroy data because a program relies on a change that is undone. This file
// tracks the files that lost contents. interlock_sources.go protects the sources of rescues, and interlock_moves.go what
// an undone move has put back. The zero value refuses nothing. An Interlock is safe for concurrent use.
type Interlock struct {
	isActive atomic.Bool

	mu       sync.Mutex
	partials map[uint64]*partial
	sources  map[uint64][]*file // the waiting files, by inode number
	released chan struct{}      // closed when a call that waits for a source should look again; nil if none waits
	moves    map[uint64]*protectedMove
	newNotes []*note // those without a firstNew
}

// partial is a file that has lost contents.
type partial struct {
	loss      *loss
	size      uint64 // as its writer saw it
	rewritten uint64 // bytes from its start
}

// IsActive reports whether there has been a loss. Until then, the Interlock refuses nothing.
func (k *Interlock) IsActive() bool { return k.isActive.Load() }

// activate is called with k.mu held.
func (k *Interlock) activate() {
	if !k.isActive.Swap(true) {
		k.partials = map[uint64]*partial{}
		k.sources = map[uint64][]*file{}
		k.moves = map[uint64]*protectedMove{}
	}
}

// sessionEnded precedes the files of a loss.
func (k *Interlock) sessionEnded() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.partials) >= partialsMax {
		clear(k.partials)
	}
	for _, files := range k.sources {
		for _, f := range files {
			f.source.lastChange = 0 // if that change is lost, another mount's change gets its number
		}
	}
}

// add begins to protect a waiting file.
func (k *Interlock) add(f *file) {
	if f.complete > 0 {
		k.addPartial(f.in.Ino, f.in.Size, f.loss)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.activate()
	if f.isNote() {
		k.addMoves(f)
	} else {
		k.sources[f.in.Ino] = append(k.sources[f.in.Ino], f)
	}
}

// replaced ends the protection of a waiting file for which another one has been added.
func (k *Interlock) replaced(f *file) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.releaseSource(f)
}

// finish is called when the rescue of a file is durable.
func (k *Interlock) finish(f *file) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if f.isNote() {
		k.finishNote(f)
		return
	}
	k.releaseSource(f)
	if f.saved.suffix == away.IncompleteSuffix && len(f.links) > 0 { // a missing disk may return; the copy serves as the note
		k.moves[f.in.Ino] = &protectedMove{note: &note{saved: f.saved}}
	}
	if p := k.partials[f.in.Ino]; p != nil && p.loss == f.loss && f.hasContents {
		delete(k.partials, f.in.Ino)
	}
}

func (k *Interlock) addPartial(ino, size uint64, l *loss) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.activate()
	if old := k.partials[ino]; old != nil && old.loss != l {
		l = nil // the rescue of one loss cannot show that the file is whole
	}
	k.partials[ino] = &partial{loss: l, size: size}
}

// NoteLostPages is for a file whose mapping could not be written back. No Journal has seen those changes.
func (k *Interlock) NoteLostPages(ino uint64) { k.addPartial(ino, 0, nil) }

// IsPartial reports whether a file has lost contents, and has not been written anew.
func (k *Interlock) IsPartial(ino uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.partials[ino] != nil
}

// Note tells the Interlock of this mount's own changes. Their inodes are still locked.
func (k *Interlock) Note(changes []Change) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range changes {
		k.noteForMoves(c)
		for _, f := range k.sources[c.New.Ino] {
			f.noteOwnChange(c)
		}
		if p := k.partials[c.New.Ino]; p != nil && p.isEndedBy(c) {
			delete(k.partials, c.New.Ino)
		}
	}
}

// isEndedBy counts a change, and reports whether the file has now been removed, emptied or overwritten from its start.
func (p *partial) isEndedBy(c Change) bool {
	if c.Unlinked != (Entry{}) && c.New.Nlink == 0 {
		return true
	}
	if c.WriteOff <= p.rewritten {
		p.rewritten = max(p.rewritten, c.WriteEnd)
	}
	isOverwritten := p.rewritten >= max(p.size, c.New.Size)
	isCutToRewritten := c.Truncates && c.New.Size <= p.rewritten
	return c.Modifies && (isOverwritten || isCutToRewritten)
}
