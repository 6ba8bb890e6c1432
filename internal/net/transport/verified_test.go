package transport

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"dfs/internal/auth/pki"
	"dfs/tests/support/expect"
)

func TestAnAddressThatPassedTLSStaysUntilAnotherDoes(t *testing.T) {
	const home, moved, portal, none = "127.0.0.1", "127.0.0.2", "127.0.0.3", ""
	node, dir := startEchoNode(t, expect.Value(pki.NewCA()), nodeID), t.TempDir()
	_, port, err := net.SplitHostPort(node.addr)
	expect.NoError(t, err)
	silent := expect.Value(Listen(portal + ":" + port))
	defer silent.Close()

	var reply atomic.Value
	defer func(r *resolver) { names = r }(names)
	restart := func() {
		names = newResolver(func(context.Context, string) ([]netip.Addr, error) {
			if ip := reply.Load().(string); ip != none {
				return addrs(ip), nil
			}
			return nil, &net.DNSError{IsNotFound: true}
		})
		LoadHosts(dir)
	}
	dial := Dialer(expect.Value(node.ca.NewCredentials(mountID)))
	check := func(what, resolved, want string) {
		t.Helper()
		reply.Store(resolved)
		_, _ = names.refresh(t.Context(), "boxa") // a dial may not wait for its lookup
		conn, err := dial(t.Context(), "BOXA:"+port)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		defer conn.Close()
		if got := conn.RemoteAddr().String(); got != want+":"+port {
			t.Fatalf("%s: connected to %s, want %s", what, got, want)
		}
		expect.NoError(t, StoreHosts(t.Context(), dir, nil))
	}
	restart()
	check("at home", home, home)
	check("behind a portal", portal, home)
	check("without a name server", none, home)
	restart()
	check("a start behind a portal", portal, home)

	expect.NoError(t, node.listener.Close())
	second := node.guard.Listen(expect.Value(Listen(moved+":"+port)), ListenOptions{})
	defer second.Close()
	go node.serve(second)
	check("the node has moved", moved, moved)
	check("behind a portal again", portal, moved)
}
