package targettest

import (
	"fmt"
	"html"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"sync"
)

// Proxy stands before an S3 server, and answers chosen requests as a provider or a web server would.
type Proxy struct {
	mu     sync.Mutex
	match  func(*http.Request) bool
	answer http.Handler
}

// Proxy starts a proxy, and points Env to it.
func (s *Server) Proxy() *Proxy {
	p, transport := &Proxy{}, &http.Transport{DisableCompression: true}
	pass := &httputil.ReverseProxy{Transport: transport, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", s.address }}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.choose(r, pass).ServeHTTP(w, r)
	}))
	s.t.Cleanup(transport.CloseIdleConnections)
	s.t.Cleanup(server.Close)
	s.Env["AWS_ENDPOINT_URL"] = server.URL
	return p
}

func (p *Proxy) choose(r *http.Request, otherwise http.Handler) http.Handler {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.match != nil && p.match(r) {
		return p.answer
	}
	return otherwise
}

// Answer replaces the proxy's rule. Calls of match do not overlap, and nil matches nothing.
func (p *Proxy) Answer(match func(*http.Request) bool, answer http.Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.match, p.answer = match, answer
}

// Reply is a fixed answer. Its content type follows from its body.
type Reply struct {
	Status int
	Body   string
}

// S3Error returns an error in the format of S3.
func S3Error(status int, code, message string) Reply {
	return Reply{status, fmt.Sprintf("<Error><Code>%s</Code><Message>%s</Message></Error>", code, html.EscapeString(message))}
}

// ServeHTTP implements http.Handler.
func (reply Reply) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT") // as a static page has
	w.WriteHeader(reply.Status)
	_, _ = io.WriteString(w, reply.Body)
}
