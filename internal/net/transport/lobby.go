package transport

import (
	"net"
	"slices"
	"sync"
)

// LobbyMax bounds the connections of a listener that are not admitted yet.
const LobbyMax = 512

// lobby holds the connections that are not admitted yet. The zero value is empty.
//
// A full lobby never turns a new connection away, because then idle strangers could keep members out. It closes the
// oldest connection of the host that has the most. A member loses its place only if its own host has as many
// connections waiting as any other.
type lobby struct {
	mu      sync.Mutex
	waiting []*visitor // the oldest first
	perHost map[string]int
}

type visitor struct {
	conn net.Conn
	host string
}

// enter adds conn, and returns the function that removes it.
func (l *lobby) enter(conn net.Conn) (leave func()) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // addresses of another form share the host ""
	v := &visitor{conn: conn, host: host}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.perHost == nil {
		l.perHost = map[string]int{}
	}
	if len(l.waiting) == LobbyMax {
		victim := slices.MaxFunc(l.waiting, func(a, b *visitor) int { return l.perHost[a.host] - l.perHost[b.host] })
		victim.conn.Close()
		l.remove(victim)
	}
	l.waiting = append(l.waiting, v)
	l.perHost[host]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.remove(v)
	}
}

func (l *lobby) remove(v *visitor) {
	i := slices.Index(l.waiting, v)
	if i < 0 {
		return
	}
	l.waiting = slices.Delete(l.waiting, i, i+1)
	if l.perHost[v.host]--; l.perHost[v.host] == 0 {
		delete(l.perHost, v.host)
	}
}
