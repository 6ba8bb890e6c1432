package rescue

import (
	"cmp"
	"context"
	"maps"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// note is what the Guard knows of a note of moves. Guard.mu guards it.
type note struct {
	file  *file
	saved saved // zero until the note is durable
	// firstNew is the first inode that this mount has made after the loss, or 0. Inode numbers rise from session to
	// session, so a move has put back no inode from this one on.
	firstNew uint64
}

type guardedMove struct {
	Move
	note *note
}

// addMoves, finishNote and noteForMoves are called with g.mu held.
func (g *Guard) addMoves(f *file) {
	n := &note{file: f}
	g.newNotes = append(g.newNotes, n)
	for _, m := range f.moves {
		g.moves[m.Ino] = &guardedMove{m, n}
	}
}

func (g *Guard) finishNote(f *file) {
	for ino, m := range g.moves {
		switch {
		case m.note.file != f:
		case f.saved.ino == 0: // no move was undone
			delete(g.moves, ino)
		default:
			m.note.saved = f.saved
		}
	}
}

func (g *Guard) noteForMoves(c Change) {
	switch {
	case c.Old == nil:
		for _, n := range g.newNotes {
			n.firstNew = c.New.Ino
		}
		g.newNotes = nil
	case c.isMove():
		delete(g.moves, c.New.Ino)
	}
}

// CheckPutBack refuses to destroy ino, a name in dir, if an undone move has put it back, or a directory above it. dir
// is 0 if it is not known. The caller holds no inode's lock. KindPermission.
func (g *Guard) CheckPutBack(ctx context.Context, s Source, dir, ino uint64) error {
	if err := g.checkMove(ctx, s, ino, ino); err != nil {
		return err
	}
	for depth := 0; dir != 0 && dir != layout.RootIno && depth < depthMax && g.hasMoves(); depth++ {
		if err := g.checkMove(ctx, s, dir, ino); err != nil {
			return err
		}
		in, err := s.Inode(ctx, dir)
		if isGone(err) || isDamage(err) {
			return nil
		}
		if err != nil {
			return err
		}
		dir = in.Parent
	}
	return nil
}

func (g *Guard) hasMoves() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.moves) > 0
}

// checkMove asks the cluster each time, because any mount may repeat the move or delete the note.
func (g *Guard) checkMove(ctx context.Context, s Source, moved, victim uint64) error {
	m, n := g.moveOf(moved)
	if isNew := n.firstNew != 0 && victim >= n.firstNew; m == nil || isNew {
		return nil
	}
	if n.saved.ino != 0 {
		hasNote, err := hasName(ctx, s, n.saved.ino, n.saved.at)
		if err != nil {
			return err
		}
		if !hasNote {
			g.forgetMoves(func(other *guardedMove) bool { return other.note == m.note })
			return nil
		}
	}
	at, err := m.putBackAt(ctx, s)
	if err != nil {
		return err
	}
	if at == (Entry{}) {
		g.forgetMoves(func(other *guardedMove) bool { return other == m })
		return nil
	}
	return errors.New(errors.KindPermission, "the move of %q to %s was undone: move it again, or delete %s",
		at.Name, m.To, cmp.Or(n.saved.path, "the note that will appear in the rescue folder"))
}

func (g *Guard) moveOf(ino uint64) (*guardedMove, note) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.moves[ino]; m != nil {
		return m, *m.note
	}
	return nil, note{}
}

func (g *Guard) forgetMoves(isOver func(*guardedMove) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.moves, func(_ uint64, m *guardedMove) bool { return isOver(m) })
}
