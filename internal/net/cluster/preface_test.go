package cluster

import (
	"crypto/tls"
	"io"
	"testing"

	"golang.org/x/net/http2"

	"dfs/internal/auth/pki"
	"dfs/internal/net/transport"
	"dfs/tests/support/expect"
)

func TestAMountBeginsHTTP2BeforeTheRuling(t *testing.T) {
	ca := expect.Value(pki.NewCA())
	node := expect.Value(ca.NewCredentials(pki.Identity{Name: "n1", Role: pki.RoleNode, Node: "n1"}))
	mount := expect.Value(ca.NewCredentials(pki.Identity{Name: "desk", Role: pki.RoleMount}))
	config := &tls.Config{Certificates: []tls.Certificate{*node.TLSCertificate()}}
	l := expect.Value(tls.Listen("tcp", "127.0.0.1:0", config))
	defer l.Close()
	addr := l.Addr().String()
	c := expect.Value(Dial([]string{addr}, Options{Dialer: transport.Dialer(mount), OpensEarly: true}))
	defer c.Close()
	expect.Value(c.Conn(addr)).Connect()

	conn := expect.Value(l.Accept())
	defer conn.Close()
	got, err := io.ReadAll(io.LimitReader(conn, int64(len(http2.ClientPreface))))
	if string(got) != http2.ClientPreface {
		t.Errorf("a node that has sent no ruling got %q: %v", got, err)
	}
}
