package share

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// UnixPrefix begins the address of a Unix socket.
	UnixPrefix = "unix:"
	// GreetingWait is the time in which a new connection must log in or send its first request.
	GreetingWait = 30 * time.Second
	// SilenceMax is how long a client may stall a transfer or ignore keep-alive probes.
	SilenceMax = 2 * time.Minute
)

// Listen listens on HOST:PORT, or on a Unix socket that only this user may open. It changes the umask for a moment.
// A protocol must call LoggedIn for each connection that it admits.
func Listen(addr string) (net.Listener, error) {
	network := "tcp"
	if path, ok := strings.CutPrefix(addr, UnixPrefix); ok {
		if path == "" || path[0] == '@' {
			return nil, errors.New("a Unix socket needs a file name, as in unix:/run/dfs.sock")
		}
		network, addr = "unix", path
		removeDeadSocket(path)
		defer syscall.Umask(syscall.Umask(0o177))
	}
	l, err := net.Listen(network, addr)
	if err != nil {
		return nil, err
	}
	return newPlaces(l), nil
}

func removeDeadSocket(path string) {
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != os.ModeSocket {
		return
	}
	if conn, err := net.Dial("unix", path); err == nil {
		_ = conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		_ = os.Remove(path) // Listen reports a failure
	}
}

// Accept runs handle for each connection until ctx ends. Then it closes the connections and waits for the handlers.
func Accept(ctx context.Context, l net.Listener, handle func(net.Conn)) error {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	for {
		conn, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		handlers.Go(func() {
			hangUp := func() { _ = conn.Close() }
			defer hangUp()
			defer context.AfterFunc(ctx, hangUp)()
			handle(conn)
		})
	}
}
