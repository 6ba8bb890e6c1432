// Package davd serves WebDAV with x/net/webdav, and listings for browsers.
//
// An upload goes to a file without a name, which replaces the old file only when it is complete. The reply to a PUT
// means that the file is durable and visible everywhere. A failed COPY or MOVE keeps the destination.
// WebDAV's locks live in this process, and bind only its clients.
package davd

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path"
	"sync"
	"time"

	"golang.org/x/net/webdav"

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
	Htpasswd          string // a file, which is read for each request
	CertFile, KeyFile string // read for each connection; "" means no TLS
	Log               *slog.Logger
}

// Server is a WebDAV share.
type Server struct {
	Options
	passwords *passwords
	locks     webdav.LockSystem
	buffers   *serve.Buffers
	making    sync.Mutex // held during a MKCOL
}

// New returns a share that does not listen yet.
func New(opt Options) *Server {
	return &Server{Options: opt, passwords: newPasswords(opt.Htpasswd), locks: webdav.NewMemLS(), buffers: serve.NewBuffers()}
}

// Certificate reads the TLS certificate.
func (o Options) Certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert, err := tls.LoadX509KeyPair(o.CertFile, o.KeyFile)
	return &cert, err
}

// Serve runs until ctx ends. It speaks only HTTP/1, so the limit on connections also bounds the requests.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: s, MaxHeaderBytes: headerBytesMax,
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
	q := &request{Server: s, http: r.Clone(r.Context()), path: clean(r.URL.Path), listed: map[string]info{}}
	q.http.Body = &body{r.Body, out.control}
	if err := q.serve(out); err != nil {
		status, text := explain(err)
		if status >= http.StatusInternalServerError || r.Method == http.MethodPut {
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
	if user, password, ok := r.BasicAuth(); ok {
		err := s.passwords.check(r.Context(), r.RemoteAddr, user, password)
		if err == nil {
			return true
		}
		s.Log.Warn("login failed", "from", r.RemoteAddr, "error", err)
		if !errors.Is(err, errWrongPassword) {
			http.Error(w, "the share cannot check passwords; see its log", http.StatusServiceUnavailable)
			return false
		}
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="dfs", charset="UTF-8"`)
	http.Error(w, errWrongPassword.Error(), http.StatusUnauthorized)
	return false
}

func clean(name string) string { return path.Clean("/" + name) }
