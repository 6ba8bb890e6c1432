// Package davd serves WebDAV (RFC 4918, classes 1 and 2), and listings for browsers.
//
// An upload goes to a file without a name, which replaces the old file only when it is complete. The reply to a PUT
// means that the file is durable and visible everywhere. A failed COPY or MOVE keeps the destination.
// WebDAV's locks live in this process, and bind only its clients. A listing is sent while it is read; a failure in
// its midst aborts the connection.
package davd

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"golang.org/x/sync/semaphore"

	"dfs/internal/cli/serve"
	"dfs/posixclient"
)

const (
	headerBytesMax = 32 << 10
	stopWait       = 10 * time.Second
)

// Options describes a share.
type Options struct {
	Files             *posixclient.Client
	ReadOnly          bool
	Htpasswd          string         // a file, which is read for each request
	CertFile, KeyFile string         // read for each connection; "" means no TLS
	Prefix            string         // the path of the share's URL, from ParsePrefix
	TrustedProxies    []netip.Prefix // whose X-Forwarded-For names the client
	Log               *slog.Logger
}

// Server is a WebDAV share.
type Server struct {
	Options
	passwords *passwords
	locks     *lockTable
	buffers   *serve.Buffers
	mover     serve.Mover
	sorting   *semaphore.Weighted // bytes of listings for browsers
}

// New returns a share that does not listen yet.
func New(opt Options) *Server {
	return &Server{Options: opt, passwords: newPasswords(opt.Htpasswd), locks: newLockTable(), buffers: serve.NewBuffers(),
		sorting: semaphore.NewWeighted(sortBytesMax)}
}

// Certificate reads the TLS certificate.
func (o Options) Certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert, err := tls.LoadX509KeyPair(o.CertFile, o.KeyFile)
	return &cert, err
}

// Serve runs until ctx ends. It speaks only HTTP/1, so the limit on connections also bounds the requests.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: s, MaxHeaderBytes: headerBytesMax, ConnContext: connContext,
		ReadTimeout: serve.GreetingWait, IdleTimeout: serve.SilenceMax,
		ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug)}
	if s.CertFile != "" {
		l = tls.NewListener(l, &tls.Config{GetCertificate: s.Certificate})
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(l) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopWait)
	defer cancel()
	_ = server.Shutdown(grace) // Close aborts what is left
	return server.Close()
}

type connKey struct{}

// connContext ends with the connection, so that an evicted stranger's request stops waiting for its password check.
func connContext(_ context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return context.WithValue(serve.WhileOpen(conn), connKey{}, conn)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The sandbox keeps users' HTML and SVG files from running as pages of this origin.
	w.Header().Set("Content-Security-Policy", "sandbox allow-downloads; default-src 'none'")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "private, no-cache")
	out := &response{ResponseWriter: w, control: http.NewResponseController(w)}
	out.extendDeadline()
	defer out.extendDeadline()
	if !s.admit(out, r) {
		return
	}
	q := &request{Server: s, http: r.Clone(r.Context()), out: out}
	q.http.Body = &body{r.Body, out.control}
	if err := q.serve(); err != nil {
		status, text := explain(err)
		if status >= http.StatusInternalServerError || r.Method == http.MethodPut || r.Method == "MOVE" {
			s.Log.Warn("request failed", "method", r.Method, "path", q.path, "error", err)
		}
		if out.started { // a partial reply must not look complete
			panic(http.ErrAbortHandler)
		}
		w.Header().Del("ETag")
		http.Error(out, text, status)
	}
}

// admit checks the password, and replies if it refuses.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) bool {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	if s.isProxied(r) { // a proxy reuses a user's connection for strangers
		serve.LoggedOut(conn)
	}
	if user, password, ok := r.BasicAuth(); ok {
		err := s.passwords.check(r.Context(), s.clientOf(r), user, password)
		if err == nil {
			serve.LoggedIn(conn)
			return true
		}
		s.Log.Warn("login failed", "from", s.origin(r), "error", err)
		if !errors.Is(err, errWrongPassword) {
			http.Error(w, "the share cannot check passwords; see its log", http.StatusServiceUnavailable)
			return false
		}
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="dfs", charset="UTF-8"`)
	http.Error(w, errWrongPassword.Error(), http.StatusUnauthorized)
	return false
}

// origin names a request's client for the log.
func (s *Server) origin(r *http.Request) string {
	if s.isProxied(r) {
		return s.clientOf(r).String()
	}
	return r.RemoteAddr
}
