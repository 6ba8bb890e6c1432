package web

import (
	"context"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

type roleKey struct{}

// RoleOf returns pki.RoleAdmin or pki.RoleMonitor for the context of a request. Only an admin may see paths.
func RoleOf(ctx context.Context) pki.Role {
	if role, ok := ctx.Value(roleKey{}).(pki.Role); ok {
		return role
	}
	return pki.RoleMonitor
}

// WithRole returns a context for which RoleOf returns role.
func WithRole(ctx context.Context, role pki.Role) context.Context {
	return context.WithValue(ctx, roleKey{}, role)
}

// gate passes on the requests that may be answered.
type gate struct {
	creds   *pki.Credentials
	admit   Admit
	machine string   // the first label of this machine's name
	names   []string // further host names for TLS requests
	next    http.Handler
}

func newGate(opt Options, admit Admit, next http.Handler) *gate {
	g := &gate{creds: opt.Credentials, admit: admit, next: next}
	machine, _ := os.Hostname() // without it, the other names still work
	g.machine = firstLabel(strings.ToLower(machine))
	for _, name := range append([]string{opt.Addr}, opt.Names...) {
		g.names = append(g.names, hostOf(name))
	}
	return g
}

func firstLabel(host string) string {
	label, _, _ := strings.Cut(host, ".")
	return label
}

func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setHeaders(w.Header())
	role, err := g.authenticate(r)
	switch {
	case errors.Is(err, errors.KindUnavailable):
		refuse(w, http.StatusServiceUnavailable, err.Error())
	case err != nil:
		refuse(w, http.StatusForbidden, err.Error())
	case !g.answersTo(hostOf(r.Host), r.TLS != nil):
		refuse(w, http.StatusMisdirectedRequest, wrongHost)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		refuse(w, http.StatusMethodNotAllowed, "this server is read-only: use GET")
	default:
		g.next.ServeHTTP(w, r.WithContext(WithRole(r.Context(), role)))
	}
}

const wrongHost = "this server does not answer to the name in the Host header: use its IP address, such as 127.0.0.1"

func setHeaders(h http.Header) {
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
}

// refuse also ends the connection, so that a refused peer does not keep one of ConnsMax.
func refuse(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Connection", "close")
	http.Error(w, text, code)
}

// answersTo guards against DNS rebinding, in which a web page points its own name at this server.
func (g *gate) answersTo(host string, overTLS bool) bool {
	if parse.IsLoopback(host) {
		return true
	}
	return overTLS && host != "" && (net.ParseIP(host) != nil || firstLabel(host) == g.machine ||
		slices.Contains(g.names, host) || host == pki.ServerName(g.creds.Identity().Role))
}

func (g *gate) authenticate(r *http.Request) (pki.Role, error) {
	const cure = "in a browser use dfs console; for Prometheus, enrol with a token of the role monitor"
	switch {
	case r.TLS == nil && parse.IsLoopback(hostOf(r.RemoteAddr)):
		return pki.RoleMonitor, nil
	case r.TLS == nil:
		return "", errors.New(errors.KindPermission, "beyond loopback this server needs https and a client certificate: %s", cure)
	case len(r.TLS.PeerCertificates) == 0:
		return "", errors.New(errors.KindPermission, "no client certificate was presented: %s", cure)
	}
	peer, err := pki.Verify(r.TLS.PeerCertificates, g.creds.Material().CAs)
	if err != nil {
		return "", err
	}
	if err := peer.CheckDates(time.Now()); err != nil {
		return "", err
	}
	id, err := g.admit(r.Context(), peer, r.TLS.PeerCertificates)
	if err != nil {
		return "", err
	}
	if id.Role != pki.RoleAdmin && id.Role != pki.RoleMonitor {
		return "", errors.New(errors.KindPermission, "%s may not use this server, which needs the role monitor or admin", id)
	}
	return id.Role, nil
}
