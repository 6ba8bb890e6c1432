package davd

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// redirecting lies below TLS. It sends a browser to https if the user has typed the address without that scheme.
type redirecting struct{ net.Listener }

func (l redirecting) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &redirectingConn{Conn: conn}, nil
}

type redirectingConn struct {
	net.Conn
	hasBegun bool
}

func (c *redirectingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.hasBegun || n == 0 {
		return n, err
	}
	c.hasBegun = true
	if !bytes.HasPrefix(p[:n], []byte("GET /")) {
		return n, err
	}
	head := io.LimitReader(io.MultiReader(bytes.NewReader(p[:n]), c.Conn), headerBytesMax)
	r, err := http.ReadRequest(bufio.NewReader(head))
	if err != nil {
		return 0, err
	}
	if err := redirection(r).Write(c.Conn); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

// redirection refuses a request with a password. A script that follows redirects would keep sending it in the clear.
func redirection(r *http.Request) *http.Response {
	reply := &http.Response{StatusCode: http.StatusBadRequest, ProtoMajor: 1, ProtoMinor: 1, Close: true}
	if r.Host == "" || r.Header.Get("Authorization") != "" {
		reply.Body = io.NopCloser(strings.NewReader("this share needs TLS: begin its address with https://\n"))
		return reply
	}
	secure := url.URL{Scheme: "https", Host: r.Host, Path: r.URL.Path}
	reply.StatusCode = http.StatusFound
	reply.Header = http.Header{"Location": {secure.String()}}
	return reply
}
