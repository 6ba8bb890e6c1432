package web

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/net/transport"
)

// recordHandshake is the first byte of every TLS connection. No HTTP method begins with it.
const recordHandshake = 0x16

// newDualListener yields a *tls.Conn for a peer that begins with a TLS handshake, and a plain connection for any other.
func newDualListener(inner net.Listener, creds *pki.Credentials) net.Listener {
	config := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		ClientAuth:             tls.RequestClientCert, // the gate checks the certificate, and can say why it refuses one
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return creds.TLSCertificate(), nil },
	}
	return transport.Screen(inner, func(_ context.Context, raw net.Conn) func() net.Conn {
		return func() net.Conn { return classify(raw, config) }
	})
}

// classify returns nil if the peer sends nothing in time.
func classify(raw net.Conn, config *tls.Config) net.Conn {
	if raw.SetReadDeadline(time.Now().Add(ReadTimeout)) != nil {
		return nil
	}
	first := make([]byte, 1)
	if _, err := io.ReadFull(raw, first); err != nil {
		return nil
	}
	conn := transport.Unread(raw, first)
	if first[0] == recordHandshake {
		return tls.Server(conn, config)
	}
	return conn
}
