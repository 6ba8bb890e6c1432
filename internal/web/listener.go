package web

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"time"

	"dfs/internal/pki"
)

// recordHandshake is the first byte of every TLS connection. No HTTP method begins with it.
const recordHandshake = 0x16

// dualListener yields a *tls.Conn for a peer that begins with a TLS handshake, and a plain connection for any other.
type dualListener struct {
	net.Listener
	config  *tls.Config
	results chan accepted
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
}

type accepted struct {
	conn net.Conn
	err  error
}

func newDualListener(inner net.Listener, creds *pki.Credentials) *dualListener {
	l := &dualListener{Listener: inner, results: make(chan accepted), config: &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		ClientAuth:             tls.RequestClientCert, // the gate checks the certificate, and can say why it refuses one
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return creds.TLSCertificate(), nil },
	}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	go l.acceptAll()
	return l
}

func (l *dualListener) Accept() (net.Conn, error) {
	select {
	case r := <-l.results:
		return r.conn, r.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *dualListener) Close() error {
	l.cancel()
	return l.Listener.Close()
}

// acceptAll passes errors on to Accept, whose caller decides how long to pause.
func (l *dualListener) acceptAll() {
	for l.ctx.Err() == nil {
		raw, err := l.Listener.Accept()
		if err != nil {
			l.yield(accepted{err: err})
			continue
		}
		go func() {
			if conn := l.classify(raw); conn == nil || !l.yield(accepted{conn: conn}) {
				_ = raw.Close()
			}
		}()
	}
}

func (l *dualListener) yield(r accepted) bool {
	select {
	case l.results <- r:
		return true
	case <-l.ctx.Done():
		return false
	}
}

// classify returns nil if the peer sends nothing in time.
func (l *dualListener) classify(raw net.Conn) net.Conn {
	if raw.SetReadDeadline(time.Now().Add(ReadTimeout)) != nil {
		return nil
	}
	conn := peekedConn{Conn: raw, reader: bufio.NewReaderSize(raw, 16)}
	switch first, err := conn.reader.Peek(1); {
	case err != nil:
		return nil
	case first[0] == recordHandshake:
		return tls.Server(conn, l.config)
	}
	return conn
}

// peekedConn is a connection whose first bytes have been read into a buffer.
type peekedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
