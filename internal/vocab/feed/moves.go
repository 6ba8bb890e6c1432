package feed

// movesMax bounds the files whose moves or removals are remembered.
const movesMax = 4096

// Moves corrects the names in notices about open files. A writer knows a file by the name under which it opened the
// file, and does not learn that another session has renamed it since. The zero value is ready for use.
type Moves struct {
	moved, removed recentLinks // apart, so that the removal of a tree displaces no move
}

// link is one name of a file.
type link struct {
	ino uint64
	at  Place
}

// Correct takes all notices in their order, and reports whether to pass n on. It refuses the CloseWrite of a removed
// name, because another file may have that name by now, and be incomplete.
func (m *Moves) Correct(n *Notice) bool {
	if n.IsDir() {
		return true
	}
	switch n.Kind {
	case Create:
		m.forget(link{n.Ino, n.At})
	case Move:
		m.moved.add(link{n.Ino, n.At}, n.To)
		m.forget(link{n.Ino, n.To}) // so no chain of moves is a loop
		if n.Victim != 0 {
			m.removed.add(link{n.Victim, n.To}, Place{})
		}
	case Delete:
		m.removed.add(link{n.Ino, n.At}, Place{})
	case Modify, Attrib, CloseWrite:
		for m.moved.to[link{n.Ino, n.At}] != (Place{}) {
			n.At = m.moved.to[link{n.Ino, n.At}]
		}
		_, isRemoved := m.removed.to[link{n.Ino, n.At}]
		return !isRemoved || n.Kind != CloseWrite
	case Gap:
		*m = Moves{} // a lost move would make the others wrong
	}
	return true
}

func (m *Moves) forget(l link) {
	delete(m.moved.to, l)
	delete(m.removed.to, l)
}

// recentLinks has the last movesMax links that were added.
type recentLinks struct {
	to    map[link]Place
	order []link // oldest first
}

func (r *recentLinks) add(from link, to Place) {
	if r.to == nil {
		r.to = map[link]Place{}
	}
	if len(r.order) == movesMax {
		delete(r.to, r.order[0])
		r.order = r.order[1:]
	}
	r.order = append(r.order, from)
	r.to[from] = to
}
