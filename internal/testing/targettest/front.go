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

	mu    sync.Mutex
	conns []*net.TCPConn
	down  bool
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
	f.conns = append(f.conns, c)
	return !f.down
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
