// Package web is the HTTP server behind --http. It decides who may ask, and leaves the content to handlers.
//
// One port serves two kinds of connections:
//
//	plain HTTP   only over loopback; the caller has the role monitor
//	TLS          from anywhere, with an enrolled certificate of the role monitor or admin
//
// Only GET and HEAD reach a handler. Every request is checked anew, so a revocation also ends an open connection.
package web

import (
	"bufio"
	"context"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/net/localuser"
)

// The limits of a server.
const (
	ConnsMax       = 128 // a further connection replaces an idle one, or waits
	HeaderBytesMax = 16 << 10
	ReadTimeout    = 5 * time.Second // for the TLS handshake, and for each request
	WriteTimeout   = 30 * time.Second
	IdleTimeout    = 30 * time.Second
)

// Admit returns the identity that the holder of a verified chain is enrolled with. An error refuses the request.
type Admit func(ctx context.Context, p pki.Peer, chain []*x509.Certificate) (pki.Identity, error)

// Options configures a Server.
type Options struct {
	Addr        string           // host:port to listen on
	Credentials *pki.Credentials // nil on a plain cluster
	Names       []string         // host names that a TLS request may use, beside the machine's and Addr's
	IsPrivate   bool             // other users of the machine are refused; see localuser.Guard
	Log         *slog.Logger
}

// Server is an open HTTP port.
type Server struct {
	opt      Options
	listener net.Listener
	routes   *http.ServeMux
	http     *http.Server
	gate     atomic.Pointer[gate] // nil before Start
}

// CheckAddress returns addr in the form for net.Listen, or an error of KindInvalid. It uses no network.
func CheckAddress(addr string, haveCredentials bool) (string, error) {
	if _, _, err := net.SplitHostPort(addr); err != nil { // parse would add the port of the cluster's protocol
		return "", errors.New(errors.KindInvalid, "--http %q is not host:port: write it like 127.0.0.1:7480", addr)
	}
	listen, err := parse.ListenAddress(addr)
	if err != nil {
		return "", errors.New(errors.KindInvalid, "--http: %w", err)
	}
	if !haveCredentials && !parse.IsLoopback(hostOf(listen)) {
		return "", errors.New(errors.KindInvalid, "--http %s is reachable beyond loopback, which needs TLS, but this cluster is "+
			"plain: use a loopback address such as 127.0.0.1:7480, or a cluster that dfs init has made", addr)
	}
	return listen, nil
}

// Listen opens the port. Nothing is answered before Start.
func Listen(opt Options) (*Server, error) {
	if opt.Credentials == nil && !parse.IsLoopback(hostOf(opt.Addr)) {
		_, err := CheckAddress(opt.Addr, false)
		return nil, err
	}
	listener, err := net.Listen("tcp", opt.Addr)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "--http %s: %w", opt.Addr, err)
	}
	if opt.IsPrivate {
		listener = localuser.Guard(listener, opt.Log, refuseUser)
	}
	return &Server{opt: opt, listener: listener, routes: http.NewServeMux(), http: newHTTPServer(opt.Log)}, nil
}

func refuseUser(conn net.Conn) {
	if _, err := http.ReadRequest(bufio.NewReader(io.LimitReader(conn, HeaderBytesMax))); err == nil {
		_, _ = io.WriteString(conn, "HTTP/1.0 403 Forbidden\r\n\r\n"+localuser.Refusal+"\n") // the connection ends either way
	}
}

func newHTTPServer(log *slog.Logger) *http.Server {
	return &http.Server{
		MaxHeaderBytes: HeaderBytesMax, ReadTimeout: ReadTimeout, WriteTimeout: WriteTimeout, IdleTimeout: IdleTimeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), // strangers must not be able to fill the log
	}
}

// Handle adds a route, with a pattern of http.ServeMux. The handler learns the caller's role from RoleOf.
func (s *Server) Handle(pattern string, h http.Handler) { s.routes.Handle(pattern, h) }

// Addr returns the host:port that the server listens on.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Start serves in the background until Close. admit is used only if the server has credentials.
func (s *Server) Start(admit Admit) {
	if hasStarted := s.gate.Swap(newGate(s.opt, admit, s.routes)) != nil; hasStarted {
		return
	}
	s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.gate.Load().ServeHTTP(w, r) })
	listener := limitConns(s.http, s.listener)
	if s.opt.Credentials != nil {
		listener = newDualListener(listener, s.opt.Credentials)
	}
	go func() {
		if err := s.http.Serve(listener); err != http.ErrServerClosed {
			s.opt.Log.Error("the HTTP server has stopped", "address", s.Addr(), "error", err)
		}
	}()
}

// Suspend removes the routes of a server that has started. Until the next Start, it replies with 503 and the reason.
func (s *Server) Suspend(reason string) {
	s.routes = http.NewServeMux()
	s.gate.Store(newGate(s.opt, s.gate.Load().admit, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, reason, http.StatusServiceUnavailable)
	})))
}

// Close closes the port and all connections.
func (s *Server) Close() {
	_ = s.http.Close()     // its only error is the listener's
	_ = s.listener.Close() // for a server that has not started
}

// hostOf returns the host of host:port, or of a bare host, in lower case.
func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		addr = host
	}
	return strings.ToLower(strings.Trim(addr, "[]"))
}
