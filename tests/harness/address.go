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
		address := fmt.Sprintf("127.0.0.1:%d", port)
		if err = tryListening(address); err != nil {
			_ = mine.Close()
			continue
		}
		t.Cleanup(func() { _ = mine.Close() })
		return address
	}
	t.Fatalf("no free port from %d to %d: %v", portsFrom, portsTo, err)
	return ""
}

// tryListening holds up forks, because a child would keep the port until its exec.
func tryListening(address string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}
