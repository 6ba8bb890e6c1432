package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
)

// Ports of nodes lie below those that Linux gives to connections, and to who listens at any: a node that is started again finds its own free.
const (
	portsFrom = 20_000
	portsTo   = 32_000
)

// FreeAddress returns a loopback address at which nobody listens, and which no other call returns, of whatever test process, until the test ends.
func FreeAddress(t testing.TB) string {
	t.Helper()
	var err error
	for range portsTo - portsFrom {
		port := portsFrom + rand.IntN(portsTo-portsFrom)
		// A name in the network's abstract namespace goes with its process.
		var mine net.Listener
		if mine, err = net.Listen("unix", fmt.Sprintf("@dfs-test-port-%d", port)); err != nil {
			continue
		}
		if err = tryBinding(port); err != nil {
			_ = mine.Close()
			continue
		}
		t.Cleanup(func() { _ = mine.Close() })
		return fmt.Sprintf("127.0.0.1:%d", port)
	}
	t.Fatalf("no free port from %d to %d: %v", portsFrom, portsTo, err)
	return ""
}

// tryBinding fails if somebody listens at a loopback port. It does not listen itself: a child that is forked meanwhile
// keeps the socket until its exec, and only a listening socket would keep the next listener out.
func tryBinding(port int) error {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = syscall.Close(fd) }()
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return err
	}
	return syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port})
}
