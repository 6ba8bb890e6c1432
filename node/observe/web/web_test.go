package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func credentials(ca *pki.CA, role pki.Role, name string) *pki.Credentials {
	id := pki.Identity{Role: role, Name: name}
	if role == pki.RoleNode {
		id.Node = name
	}
	return expect.Value(ca.NewCredentials(id))
}

func admitUnlessRevoked(_ context.Context, p pki.Peer, _ []*x509.Certificate) (pki.Identity, error) {
	if p.Name == "revoked" {
		return pki.Identity{}, errors.New(errors.KindPermission, "it is revoked")
	}
	return p.Identity, nil
}

var echo = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	_, _ = fmt.Fprint(w, RoleOf(r.Context()), " ", r.URL.Path)
})

func TestWhoMayAsk(t *testing.T) {
	ca, foreign := expect.Value(pki.NewCA()), expect.Value(pki.NewCA())
	g := newGate(Options{Credentials: credentials(ca, pki.RoleNode, "a"), Names: []string{"A.example:7470"}}, admitUnlessRevoked, echo)
	chain := func(c *pki.Credentials) []*x509.Certificate { return []*x509.Certificate{c.Material().Certificate} }
	admin := chain(credentials(ca, pki.RoleAdmin, "ann"))
	expired := expect.Value(ca.Issue(pki.Identity{Role: pki.RoleAdmin, Name: "old"}, admin[0].PublicKey,
		pki.IssueOptions{Lifetime: -1e9}))
	const near, far = "127.0.0.1:9", "192.0.2.1:9"
	for _, c := range []struct {
		request, from string
		chain         []*x509.Certificate
		want          string
	}{
		{"GET http://localhost:7480/", near, nil, "200 monitor"},
		{"GET http://[::1]/", "[::1]:9", nil, "200 monitor"},
		{"GET http://rebound.example/", near, nil, "421 "},
		{"GET http://a.example/", near, nil, "421 "},
		{"POST http://localhost/", near, nil, "405 "},
		{"GET http://localhost/", far, nil, "403 beyond loopback"},
		{"GET https://192.0.2.2/", far, nil, "403 no client certificate"},
		{"GET https://192.0.2.2/", far, admin, "200 admin"},
		{"GET https://a.example:7480/", far, chain(credentials(ca, pki.RoleMonitor, "m")), "200 monitor"},
		{"GET https://rebound.example/", far, admin, "421 "},
		{"GET https://a.example/", far, chain(credentials(ca, pki.RoleMount, "desk")), `403 mount "desk" may not`},
		{"GET https://a.example/", far, chain(credentials(ca, pki.RoleAdmin, "revoked")), "403 it is revoked"},
		{"GET https://a.example/", far, chain(credentials(foreign, pki.RoleAdmin, "x")), `403 the certificate of admin "x" belongs to another`},
		{"GET https://a.example/", far, []*x509.Certificate{expired}, `403 the certificate of admin "old" expired`},
	} {
		method, url, _ := strings.Cut(c.request, " ")
		r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
		if r.RemoteAddr = c.from; r.TLS != nil {
			r.TLS = &tls.ConnectionState{PeerCertificates: c.chain}
		}
		if g.ServeHTTP(w, r); !strings.HasPrefix(fmt.Sprint(w.Code, " ", w.Body), c.want) {
			t.Errorf("%s from %s: %d %s, want %s", c.request, c.from, w.Code, w.Body, c.want)
		}
	}
}

func TestServerAndProxy(t *testing.T) {
	ca, log := expect.Value(pki.NewCA()), slog.New(slog.DiscardHandler)
	s := expect.Value(Listen(Options{Addr: "127.0.0.1:0", Credentials: credentials(ca, pki.RoleNode, "a"), Log: log}))
	defer s.Close()
	s.Handle("/", echo)
	s.Start(admitUnlessRevoked)
	p := expect.Value(StartProxy(t.Context(), "127.0.0.1:0", s.Addr(), credentials(ca, pki.RoleAdmin, "ann"), log))
	defer p.Close()
	for url, want := range map[string]string{
		"http://" + s.Addr() + "/x":                                        "200 monitor /x",
		"http://" + s.Addr() + "/" + strings.Repeat("x", 2*HeaderBytesMax): "431 ",
		p.URL + "api/x":            "200 admin /api/x",
		p.URL[:len(p.URL)-2] + "/": "403 open the whole address",
	} {
		request := expect.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil))
		reply := expect.Value(http.DefaultClient.Do(request))
		body, _ := io.ReadAll(reply.Body) // the connection is reset after the reply to an overlong request
		if got := fmt.Sprint(reply.StatusCode, " ", string(body)); !strings.HasPrefix(got, want) {
			t.Errorf("%.80s: got %s, want %s", url, got, want)
		}
		reply.Body.Close()
	}
	for want, creds := range map[string]*pki.Credentials{
		"it is revoked":   credentials(ca, pki.RoleAdmin, "revoked"),
		"another cluster": credentials(expect.Value(pki.NewCA()), pki.RoleAdmin, "ann"),
	} {
		if _, err := StartProxy(t.Context(), "127.0.0.1:0", s.Addr(), creds, log); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestSuspendedServerTakesNewRoutes(t *testing.T) {
	s := expect.Value(Listen(Options{Addr: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)}))
	defer s.Close()
	expect := func(want string) {
		t.Helper()
		reply := expect.Value(http.Get("http://" + s.Addr() + "/x"))
		defer func() { _ = reply.Body.Close() }()
		got := fmt.Sprintf("%d %s", reply.StatusCode, expect.Value(io.ReadAll(reply.Body)))
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	s.Handle("/", http.NotFoundHandler())
	s.Start(nil)
	expect("404")
	s.Suspend("starting")
	s.Handle("/", echo)
	expect("503 starting")
	s.Start(nil)
	expect("200 monitor /x")
}

func TestFallbackDecidesWhileNoNodeReplies(t *testing.T) {
	ca := expect.Value(pki.NewCA())
	v := &Visitors{Addrs: func() []string { return []string{"a:1"} },
		Dial:     func(context.Context, string) (net.Conn, error) { return nil, errors.Of(errors.KindUnavailable) },
		Fallback: func(p pki.Peer) (pki.Identity, error) { return admitUnlessRevoked(t.Context(), p, nil) }}
	for name, isAdmitted := range map[string]bool{"ann": true, "revoked": false} {
		material := credentials(ca, pki.RoleMonitor, name).Material()
		chain := []*x509.Certificate{material.Certificate}
		id, err := v.Admit(t.Context(), expect.Value(pki.Verify(chain, material.CAs)), chain)
		if isAdmitted && (err != nil || id.Role != pki.RoleMonitor) || !isAdmitted && !errors.Is(err, errors.KindPermission) {
			t.Errorf("%s: %v, %v", name, id, err)
		}
	}
}
