package rescue

import (
	"cmp"
	"context"
	"maps"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
)

// note is what the Interlock knows of a note of moves. Interlock.mu guards it.
type note struct {
	file  *file
	saved saved // zero until the note is durable
	// firstNew is the first inode that this mount has made after the loss, or 0. Inode numbers rise from session to
	// session, so a move has put back no inode from this one on.
	firstNew uint64
}

type protectedMove struct {
	Move
	note *note
}

// addMoves, finishNote and noteForMoves are called with k.mu held.
func (k *Interlock) addMoves(f *file) {
	n := &note{file: f}
	k.newNotes = append(k.newNotes, n)
	for _, m := range f.moves {
		k.moves[m.Ino] = &protectedMove{m, n}
	}
}

func (k *Interlock) finishNote(f *file) {
	for ino, m := range k.moves {
		switch {
		case m.note.file != f:
		case !f.undone[ino]:
			delete(k.moves, ino)
		default:
			m.note.saved = f.saved
		}
	}
}

func (k *Interlock) noteForMoves(c Change) {
	switch {
	case c.Old == nil:
		for _, n := range k.newNotes {
			n.firstNew = c.New.Ino
		}
		k.newNotes = nil
	case c.isMove():
		delete(k.moves, c.New.Ino)
	}
}

// CheckPutBack refuses to destroy ino, a name in dir, if an undone move has put it back, or a directory above it. dir
// is 0 if it is not known. The caller holds no inode's lock. KindPermission.
func (k *Interlock) CheckPutBack(ctx context.Context, s Source, dir, ino uint64) error {
	if err := k.checkMove(ctx, s, ino, ino); err != nil {
		return err
	}
	for depth := 0; dir != 0 && dir != layout.RootIno && depth < depthMax && k.hasMoves(); depth++ {
		if err := k.checkMove(ctx, s, dir, ino); err != nil {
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

func (k *Interlock) hasMoves() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.moves) > 0
}

// checkMove asks the cluster each time, because any mount may repeat the move or delete the note.
func (k *Interlock) checkMove(ctx context.Context, s Source, moved, victim uint64) error {
	m, n := k.moveOf(moved)
	if isNew := n.firstNew != 0 && victim >= n.firstNew; m == nil || isNew {
		return nil
	}
	if n.saved.ino != 0 {
		hasNote, err := hasName(ctx, s, n.saved.ino, n.saved.at)
		if err != nil {
			return err
		}
		if !hasNote {
			k.forgetMoves(func(other *protectedMove) bool { return other.note == m.note })
			return nil
		}
	}
	if n.saved.suffix == away.IncompleteSuffix {
		return errors.New(errors.KindPermission, "the file's move was undone, and its copy is incomplete: move it again, "+
			"or delete %s", n.saved.path)
	}
	at, err := m.putBackAt(ctx, s)
	if err != nil {
		return err
	}
	if at == (Entry{}) {
		k.forgetMoves(func(other *protectedMove) bool { return other == m })
		return nil
	}
	return errors.New(errors.KindPermission, "the move of %q to %q was undone: move it again, or delete %s",
		at.Name, m.To, cmp.Or(n.saved.path, "the list that will appear in the rescue folder"))
}

func (k *Interlock) moveOf(ino uint64) (*protectedMove, note) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if m := k.moves[ino]; m != nil {
		return m, *m.note
	}
	return nil, note{}
}

func (k *Interlock) forgetMoves(isOver func(*protectedMove) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.moves, func(_ uint64, m *protectedMove) bool { return isOver(m) })
}
