package rescue

import (
	"sync"
	"sync/atomic"
)

// partialsMax is the number of files with lost contents from which the next loss makes the Guard forget them.
const partialsMax = 1 << 16

// Guard refuses the calls that would destroy data because a program relies on a change that is undone. This file guards
// against files that lost contents, guard_sources.go guards the sources of rescues, and guard_moves.go what an undone
// move has put back. The zero value guards nothing. A Guard is safe for concurrent use.
type Guard struct {
	isActive atomic.Bool

	mu       sync.Mutex
	partials map[uint64]*partial
	sources  map[uint64][]*file // the waiting files, by inode number
	released chan struct{}      // closed when a call that waits for a source should look again; nil if none waits
	moves    map[uint64]*guardedMove
	newNotes []*note // those without a firstNew
}

// partial is a file that has lost contents.
type partial struct {
	loss      *loss
	size      uint64 // as its writer saw it
	rewritten uint64 // bytes from its start
}

// IsActive reports whether there has been a loss. Until then, no other method needs to be called.
func (g *Guard) IsActive() bool { return g.isActive.Load() }

// activate is called with g.mu held.
func (g *Guard) activate() {
	if !g.isActive.Swap(true) {
		g.partials = map[uint64]*partial{}
		g.sources = map[uint64][]*file{}
		g.moves = map[uint64]*guardedMove{}
	}
}

// sessionEnded precedes the files of a loss.
func (g *Guard) sessionEnded() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.partials) >= partialsMax {
		clear(g.partials)
	}
	for _, files := range g.sources {
		for _, f := range files {
			f.source.lastChange = 0 // if that change is lost, another mount's change gets its number
		}
	}
}

// add begins to guard a waiting file.
func (g *Guard) add(f *file) {
	if f.complete > 0 {
		g.addPartial(f.in.Ino, f.in.Size, f.loss)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.activate()
	if f.isNote() {
		g.addMoves(f)
	} else {
		g.sources[f.in.Ino] = append(g.sources[f.in.Ino], f)
	}
}

// finish is called when the rescue of a file is durable.
func (g *Guard) finish(f *file) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f.isNote() {
		g.finishNote(f)
		return
	}
	g.releaseSource(f)
	if p := g.partials[f.in.Ino]; p != nil && p.loss == f.loss && f.hasContents {
		delete(g.partials, f.in.Ino)
	}
}

func (g *Guard) addPartial(ino, size uint64, l *loss) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.activate()
	if old := g.partials[ino]; old != nil && old.loss != l {
		l = nil // the rescue of one loss cannot show that the file is whole
	}
	g.partials[ino] = &partial{loss: l, size: size}
}

// IsPartial reports whether a file has lost contents, and has not been written anew.
func (g *Guard) IsPartial(ino uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.partials[ino] != nil
}

// Note tells the Guard of this mount's own changes. Their inodes are still locked.
func (g *Guard) Note(changes []Change) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range changes {
		g.noteForMoves(c)
		for _, f := range g.sources[c.New.Ino] {
			f.noteOwnChange(c)
		}
		if p := g.partials[c.New.Ino]; p != nil && p.isEndedBy(c) {
			delete(g.partials, c.New.Ino)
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
