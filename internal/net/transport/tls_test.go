package transport

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

const generousWait = 30 * time.Second

var (
	nodeID  = pki.Identity{Name: "n1", Role: pki.RoleNode, Node: "n1"}
	mountID = pki.Identity{Name: "desk", Role: pki.RoleMount}
)

// echoNode is a guarded listener that sends back whatever an admitted peer sends.
type echoNode struct {
	ca       *pki.CA
	guard    *Guard
	listener net.Listener
	addr     string
	admit    atomic.Pointer[Admit]
	asked    atomic.Int64
	admitted atomic.Int64
}

func startEchoNode(t *testing.T, ca *pki.CA, id pki.Identity) *echoNode {
	return startEchoNodeAt(t, ca, id, expect.Value(Listen("127.0.0.1:0")))
}

func startEchoNodeAt(t *testing.T, ca *pki.CA, id pki.Identity, port net.Listener, local ...string) *echoNode {
	n := &echoNode{ca: ca}
	n.guard = NewGuard(expect.Value(ca.NewCredentials(id)), func(ctx context.Context, p pki.Peer) (pki.Identity, error) {
		n.asked.Add(1)
		if admit := n.admit.Load(); admit != nil {
			return (*admit)(ctx, p)
		}
		return p.Identity, nil
	}, slog.New(slog.DiscardHandler))
	l := n.guard.Listen(port, ListenOptions{Local: local, Enrol: func(c *tls.Conn) {
		read, _ := io.Copy(io.Discard, c)
		_, _ = fmt.Fprint(c, read)
	}})
	t.Cleanup(func() { l.Close(); n.guard.Close() })
	n.listener = l
	n.addr = l.Addr().String()
	go n.serve(l)
	return n
}

func (n *echoNode) serve(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		n.admitted.Add(1)
		go func() { _, _ = io.Copy(conn, conn); conn.Close() }()
	}
}

func (n *echoNode) setAdmit(admit Admit) { n.admit.Store(&admit) }

func (n *echoNode) failAdmit(kind errors.Kind) {
	n.setAdmit(func(context.Context, pki.Peer) (pki.Identity, error) {
		return pki.Identity{}, errors.New(kind, "the registry's reason")
	})
}

func (n *echoNode) dial(t *testing.T) (net.Conn, error) {
	conn, err := Dialer(expect.Value(n.ca.NewCredentials(mountID)))(t.Context(), n.addr)
	if err == nil {
		t.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if !IsRefusal(err) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

func wantEnd(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(generousWait)) // fails if conn is closed already
	if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
		t.Error("the connection is still open")
	}
}

func wantEcho(t *testing.T, conn net.Conn) {
	t.Helper()
	b := []byte{1}
	expect.Value(conn.Write(b))
	if _, err := conn.Read(b); err != nil {
		t.Errorf("the connection has ended: %v", err)
	}
}

type countingConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestWritesAreGathered(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), nodeID)
	raw := &countingConn{Conn: expect.Value(Dial(t.Context(), n.addr))}
	conn := expect.Value(clientHandshake(t.Context(), raw, expect.Value(n.ca.NewCredentials(mountID)), n.addr))
	defer raw.Close()
	for size, wantWrites := range map[int]int64{4096: 1, 272 << 10: 1, 1 << 20: 4} {
		sent := make([]byte, size)
		expect.Value(rand.Read(sent))
		echoed := make(chan []byte)
		go func() { echoed <- expect.Value(io.ReadAll(io.LimitReader(conn, int64(size)))) }()
		raw.writes.Store(0)
		written := expect.Value(WriteBuffers(conn, net.Buffers{sent[:40], nil, sent[40:2000], sent[2000:]}))
		if !bytes.Equal(<-echoed, sent) || written != int64(size) || raw.writes.Load() != wantWrites {
			t.Errorf("%d bytes: %d written in %d calls, want %d calls and the same bytes back",
				size, written, raw.writes.Load(), wantWrites)
		}
	}
	if err := conn.SetWriteDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte{1}); !os.IsTimeout(err) {
		t.Errorf("a write after its deadline: %v", err)
	}
}

func TestClientAcceptsOnlyNodes(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), pki.Identity{Name: "ann", Role: pki.RoleAdmin})
	_, err := n.dial(t)
	wantRefusal(t, err, `not a node: it has the certificate of admin "ann"`)
}

// TestListenerChecksCertificates uses clients that do not check the node.
func TestListenerChecksCertificates(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), nodeID)
	connect := func(config *tls.Config) error {
		config.InsecureSkipVerify = true
		conn, err := tls.Dial("tcp", n.addr, config)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		return readRuling(conn, n.addr)
	}
	with := func(ca *pki.CA) []tls.Certificate {
		return []tls.Certificate{*expect.Value(ca.NewCredentials(mountID)).TLSCertificate()}
	}
	wantRefusal(t, connect(&tls.Config{}), "no certificate")
	wantRefusal(t, connect(&tls.Config{Certificates: with(expect.Value(pki.NewCA()))}), "another cluster")
	wantRefusal(t, connect(&tls.Config{Certificates: with(expect.Value(n.ca.Successor()))}), "not signed by a trusted CA")
	wrongKey := with(n.ca)
	wrongKey[0].PrivateKey = expect.Value(pki.NewKey())
	if connect(&tls.Config{Certificates: wrongKey}) == nil {
		t.Error("a certificate without its key was admitted")
	}
	if connect(&tls.Config{Certificates: with(n.ca), MaxVersion: tls.VersionTLS12}) == nil {
		t.Error("TLS 1.2 was admitted")
	}
	if n.admitted.Load() != 0 {
		t.Error("the listener has yielded a refused connection")
	}
}

func TestEnrolmentIsBounded(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), nodeID)
	for sent, wantAll := range map[int]bool{1000: true, 2 * handshakeBytesMax: false} {
		conn := expect.Value(tls.Dial("tcp", n.addr,
			&tls.Config{InsecureSkipVerify: true, NextProtos: []string{EnrolProtocol}}))
		_, _ = conn.Write(make([]byte, sent)) // the node may hang up
		_ = conn.CloseWrite()
		reply, _ := io.ReadAll(conn)
		_ = conn.Close()
		if all := string(reply) == fmt.Sprint(sent); all != wantAll {
			t.Errorf("of %d bytes the handler read %q", sent, reply)
		}
	}
	if n.admitted.Load() != 0 {
		t.Error("the listener has yielded an enrolment connection")
	}
}

func TestOpenConnectionsAreRechecked(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *echoNode){
		"revoked": func(t *testing.T, n *echoNode) {
			conn := expect.Value(n.dial(t))
			n.failAdmit(errors.KindPermission)
			wantEnd(t, conn)
			_, err := n.dial(t)
			wantRefusal(t, err, "the registry's reason")
		},
		"a dialled node is revoked": func(t *testing.T, n *echoNode) {
			other := startEchoNode(t, n.ca, nodeID)
			conn := expect.Value(n.guard.Dialer(nil)(t.Context(), other.addr))
			n.failAdmit(errors.KindPermission)
			wantEnd(t, conn)
			_, err := n.guard.Dialer(nil)(t.Context(), other.addr)
			wantRefusal(t, err, "cannot trust the node")
		},
		"enrolled with another role": func(t *testing.T, n *echoNode) {
			conn := expect.Value(n.dial(t))
			n.setAdmit(func(_ context.Context, p pki.Peer) (pki.Identity, error) {
				return pki.Identity{Cluster: p.Cluster, Name: p.Name, Role: pki.RoleMonitor}, nil
			})
			wantEnd(t, conn)
			_, err := n.guard.Dialer(nil)(t.Context(), startEchoNode(t, n.ca, nodeID).addr)
			wantRefusal(t, err, "enrolled for monitor")
		},
		"expired": func(t *testing.T, n *echoNode) {
			m := expect.Value(n.ca.NewCredentials(mountID)).Material()
			m.Certificate = expect.Value(n.ca.Issue(mountID, m.Key.Public(), pki.IssueOptions{Lifetime: 3 * time.Second}))
			conn := expect.Value(Dialer(expect.Value(pki.NewCredentials(m)))(t.Context(), n.addr))
			defer conn.Close()
			wantEnd(t, conn)
		},
		"the registry cannot tell": func(t *testing.T, n *echoNode) {
			conn := expect.Value(n.dial(t))
			n.failAdmit(errors.KindUnavailable)
			if _, err := n.dial(t); IsRefusal(err) || !errors.Is(err, errors.KindUnavailable) {
				t.Errorf("a new connection: %v", err)
			}
			for before := n.asked.Load(); n.asked.Load() < before+2 && len(n.guard.holders()) > 0; {
				time.Sleep(recheckEvery / 10)
			}
			wantEcho(t, conn)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startEchoNode(t, expect.Value(pki.NewCA()), nodeID))
		})
	}
}

func TestIdleStrangersKeepNobodyOut(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), nodeID)
	established := expect.Value(n.dial(t))
	openings := []string{"", "\x16", "\x16\x03\x01\x20\x00half a hello", "garbage"}
	for i := range 2 * LobbyMax {
		conn := expect.Value(net.Dial("tcp", n.addr))
		defer conn.Close()
		expect.Value(io.WriteString(conn, openings[i%len(openings)]))
	}
	conn, err := n.dial(t)
	if err != nil {
		t.Fatal(err)
	}
	wantEcho(t, conn)
	wantEcho(t, established)
}

type visitorConn struct {
	net.Conn
	host   byte
	closed bool
}

func (c *visitorConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host)} }
func (c *visitorConn) Close() error         { c.closed = true; return nil }

func TestLobbyEvictsTheBusiestHost(t *testing.T) {
	var l lobby
	member, flood := &visitorConn{host: 1}, []*visitorConn{}
	leave := l.enter(member)
	for range 2 * LobbyMax {
		flood = append(flood, &visitorConn{host: 2})
		l.enter(flood[len(flood)-1])
	}
	firstOpen := slices.IndexFunc(flood, func(c *visitorConn) bool { return !c.closed })
	if leave(); member.closed || firstOpen != LobbyMax+1 || len(l.waiting) != LobbyMax-1 || len(l.perHost) != 1 {
		t.Errorf("member closed: %v; first open stranger: %d; %d waiting from %v",
			member.closed, firstOpen, len(l.waiting), l.perHost)
	}
}

func TestConnectionsPerKeyAreBounded(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), nodeID)
	peer := pki.Peer{Identity: mountID, Certificate: expect.Value(n.ca.NewCredentials(mountID)).Material().Certificate}
	open := func() (*Conn, error) {
		conn := &Conn{Conn: &visitorConn{}, peer: peer}
		return conn, n.guard.track(t.Context(), conn)
	}
	first := expect.Value(open())
	for range ConnsPerKeyMax - 1 {
		expect.Value(open())
	}
	if _, err := open(); !errors.Is(err, errors.KindUnavailable) {
		t.Errorf("one above the limit: %v", err)
	}
	_ = first.Close()
	expect.Value(open())
}

func TestPeersWithoutTLS(t *testing.T) {
	creds := expect.Value(expect.Value(pki.NewCA()).NewCredentials(mountID))
	dialPeerThatReplies := func(reply string) error {
		l := expect.Value(Listen("127.0.0.1:0"))
		defer l.Close()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				_, _ = conn.Read(make([]byte, 4))
				_, _ = io.WriteString(conn, reply)
				_ = conn.Close()
			}
		}()
		_, err := Dialer(creds)(t.Context(), l.Addr().String())
		return err
	}
	wantRefusal(t, dialPeerThatReplies("SSH-2.0\r\n"), "not a dfs node")
	if err := dialPeerThatReplies(""); IsRefusal(err) || !errors.Is(err, errors.KindUnavailable) {
		t.Errorf("a peer that hangs up may be a node that stops, but the error is %v", err)
	}
}

func TestRulingFormat(t *testing.T) {
	refusal := encodeRuling(errors.New(errors.KindPermission, "revoked"))
	golden.Check(t, "verdict-v1.hex", slices.Concat(encodeRuling(nil), refusal))
	for at, want := range map[int]errors.Kind{0: errors.KindForeign, 4: errors.KindTooNew, 5: errors.KindCorrupt} {
		changed := slices.Clone(refusal)
		changed[at]++
		if err := readRuling(bytes.NewReader(changed), "a:1"); !errors.Is(err, want) {
			t.Errorf("byte %d changed: %v", at, err)
		}
	}
}
