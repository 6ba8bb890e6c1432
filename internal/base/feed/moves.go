package feed

// movesMax bounds the files whose moves are remembered.
const movesMax = 4096

// Moves corrects the names in notices about open files. A writer knows a file by the name under which it opened the
// file, and does not learn that another session has renamed it since. The zero value is ready for use.
type Moves struct {
	to    map[link]Place
	order [movesMax]link // a ring
	next  int
}

// link is one name of a file.
type link struct {
	ino uint64
	at  Place
}

// Correct takes all notices in their order.
func (m *Moves) Correct(n *Notice) {
	if n.IsDir() {
		return
	}
	switch n.Kind {
	case Create:
		delete(m.to, link{n.Ino, n.At})
	case Move:
		m.add(link{n.Ino, n.At}, n.To)
		delete(m.to, link{n.Ino, n.To}) // so no chain of moves is a loop
	case Modify, Attrib, CloseWrite:
		for m.to[link{n.Ino, n.At}] != (Place{}) {
			n.At = m.to[link{n.Ino, n.At}]
		}
	case Delete, Gap:
	}
}

func (m *Moves) add(from link, to Place) {
	if m.to == nil {
		m.to = map[link]Place{}
	}
	delete(m.to, m.order[m.next])
	m.order[m.next] = from
	m.next = (m.next + 1) % movesMax
	m.to[from] = to
}
