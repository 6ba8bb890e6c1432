package davd

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"net/url"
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
	secure := url.URL{Scheme: "https", Host: r.Host, Path: r.URL.Path}
	reply := http.Response{StatusCode: http.StatusFound, ProtoMajor: 1, ProtoMinor: 1, Close: true,
		Header: http.Header{"Location": {secure.String()}}}
	if err := reply.Write(c.Conn); err != nil {
		return 0, err
	}
	return 0, io.EOF
}
