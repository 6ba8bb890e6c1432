package targettest

import (
	"io"
	"net"
	"sync"
	"testing"
)

// front accepts a server's connections, so that a test can cut them.
type front struct {
	address string

	mu                   sync.Mutex
	conns                []*net.TCPConn
	down                 bool
	open, limit, refused int // connections
}

func newFront(t testing.TB, serve func(*net.TCPConn)) *front {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	f := &front{address: l.Addr().String()}
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := l.AcceptTCP(); err == nil; c, err = l.AcceptTCP() {
			serving.Go(func() {
				defer func() { _ = c.Close() }()
				if f.admit(c) {
					defer f.leave()
					serve(c)
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		f.SetDown(true)
		serving.Wait()
	})
	return f
}

func (f *front) admit(c *net.TCPConn) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down || f.limit > 0 && f.open >= f.limit {
		f.refused++
		return false
	}
	f.conns = append(f.conns, c)
	f.open++
	return true
}

func (f *front) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open--
}

// LimitConnections makes the server hang up on new connections while n are open.
func (f *front) LimitConnections(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limit = n
}

// Refused returns how many connections the server has not served.
func (f *front) Refused() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.refused
}

// SetDown cuts all connections, and says whether new ones are cut too.
func (f *front) SetDown(down bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.conns {
		_, _ = c.CloseRead(), c.CloseWrite() // sshd has a descriptor of its own
	}
	f.conns, f.down = nil, down
}

func forward(c net.Conn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, c)
		_ = server.Close()
	}()
	_, _ = io.Copy(c, server)
}
