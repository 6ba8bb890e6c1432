package rescue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/escape"
	"dfs/internal/vocab/away"
	"dfs/wal"
)

// Move is the lost moves of a directory, or of anything else that gets no copy.
type Move struct {
	Ino  uint64  `json:"ino"`
	From []Entry `json:"from"` // the names at which the loss may have left it
	To   string  `json:"to"`   // the path at which its user expects it, for the note
}

// moveStep is one move in the Journal. A removal has no target.
type moveStep struct {
	gen      wal.Gen
	ino      uint64
	from, to Entry
	by       User
}

// lostMoves sums up the steps after durable, by the user who has made an inode's last one.
func lostMoves(steps []moveStep, durable wal.Gen, paths places) map[User][]Move {
	last := map[uint64]moveStep{}
	origins := map[uint64][]Entry{}
	for _, s := range steps {
		if s.gen > durable {
			last[s.ino] = s
			origins[s.ino] = append(origins[s.ino], s.from)
		}
	}
	moves := map[User][]Move{}
	for _, ino := range slices.Sorted(maps.Keys(last)) {
		s := last[ino]
		if isRemoved := s.to == (Entry{}); isRemoved {
			continue
		}
		from := slices.DeleteFunc(origins[ino], func(e Entry) bool { return e == s.to })
		moves[s.by] = append(moves[s.by], Move{Ino: ino, From: from, To: escape.Name(paths.at(ino, s.to).String())})
	}
	return moves
}

// putBackAt returns the former name that the inode has now. That is zero if the move is not undone.
func (m Move) putBackAt(ctx context.Context, s Source) (Entry, error) {
	for _, e := range m.From {
		if isThere, err := hasName(ctx, s, m.Ino, e); isThere || err != nil {
			return e, err
		}
	}
	return Entry{}, nil
}

func hasName(ctx context.Context, s Source, ino uint64, e Entry) (bool, error) {
	in, err := s.Lookup(ctx, e)
	if isGone(err) || isDamage(err) {
		return false, nil
	}
	return err == nil && in.Ino == ino, err
}

// newNote returns the file that will list those of a user's moves that are undone. writeNote gives it its text.
func newNote(by User, moves []Move, at time.Time) *file {
	now := layout.TimeOf(at)
	return &file{
		in:     &layout.Inode{Mode: syscall.S_IFREG | 0o600, UID: by.UID, GID: by.GID, Nlink: 1, Atime: now, Mtime: now},
		path:   &place{name: away.MovesNote, parent: &place{ino: layout.RootIno}},
		writer: by, moves: moves, bytes: fileBytes * int64(len(moves)),
	}
}

func (f *file) isNote() bool { return len(f.moves) > 0 }

const noteHead = `These moves did not reach the cluster, so each item is back in its old place.
The mount that made them refuses to remove or overwrite those items, and what is in them.
To end that, move an item again, or delete this list. The paths begin at the root of the file system.
`

// writeNote saves a note, unless none of its moves is undone.
func (w *worker) writeNote(ctx context.Context, f *file) error {
	text := []byte(noteHead)
	f.undone = map[uint64]bool{}
	for _, m := range f.moves {
		e, err := m.putBackAt(ctx, w)
		if err != nil {
			return err
		}
		if e == (Entry{}) {
			continue
		}
		f.undone[m.Ino] = true
		names, err := w.fullPath(ctx, &place{ino: m.Ino, name: e.Name, parent: &place{ino: e.Dir}})
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, "\nis at:        /%s\nwas moved to: %s\n", escape.Name(strings.Join(names, "/")), m.To)
	}
	if len(f.undone) == 0 {
		return nil
	}
	in := *f.in
	in.Size = uint64(len(text))
	written := &file{in: &in, path: f.path, loss: f.loss, writer: f.writer, parts: []part{{span{0, in.Size}, text, true}}}
	err := w.save(ctx, written)
	f.saved = written.saved
	return err
}
