package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	stderrors "errors"
	"net"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// The ALPN names of a node's port.
const (
	// Protocol needs a client certificate, and carries whatever the mux routes.
	Protocol = "dfs/1"
	// EnrolProtocol needs no client certificate, and reaches only ListenOptions.Enrol.
	EnrolProtocol = "dfs-enrol/1"
)

const (
	// HandshakeTimeout bounds the time from connecting to the ruling, on both sides. The connection's slack adds to it.
	HandshakeTimeout = 5 * time.Second
	// PlainNodeMagic begins the reply of a node without TLS to a TLS handshake.
	PlainNodeMagic = "DFSA"
)

// DialFunc opens a connection to the node at host:port.
type DialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// Dialer returns the function through which a client reaches nodes: over TLS with creds, or Dial if creds is nil.
// It accepts only peers with the role node in the cluster of creds, and never falls back to a plain connection.
// IsRefusal tells which of its errors are final.
func Dialer(creds *pki.Credentials) DialFunc {
	if creds == nil {
		return Dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dialTLS(ctx, nil, creds, addr)
		if err != nil {
			return nil, err
		}
		return conn, nil
	}
}

func baseConfig() *tls.Config {
	return &tls.Config{
		MinVersion:                  tls.VersionTLS13,
		DynamicRecordSizingDisabled: true,
		SessionTicketsDisabled:      true, // every connection proves its key
	}
}

func verifyPeer(chain []*x509.Certificate, creds *pki.Credentials) (pki.Peer, error) {
	peer, err := pki.Verify(chain, creds.Material().CAs)
	if err != nil {
		return pki.Peer{}, err
	}
	return peer, peer.CheckDates(time.Now())
}

// dialTLS connects through dial. If that is nil, it prefers the local socket, and otherwise uses Dial.
func dialTLS(ctx context.Context, dial DialFunc, creds *pki.Credentials, addr string) (*Conn, error) {
	if dial == nil {
		handshake := func(ctx context.Context, raw net.Conn) (*Conn, error) { return secure(ctx, raw, creds, addr) }
		overTCP := func(ctx context.Context) (*Conn, error) { return dialTLS(ctx, Dial, creds, addr) }
		return preferLocal(ctx, addr, handshake, overTCP)
	}
	return names.dialVerified(ctx, addr, func(ctx context.Context, addr string) (*Conn, error) {
		raw, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return secure(ctx, raw, creds, addr)
	})
}

// secure closes raw if the handshake fails.
func secure(ctx context.Context, raw net.Conn, creds *pki.Credentials, addr string) (*Conn, error) {
	conn, err := clientHandshake(ctx, raw, creds, addr)
	if err != nil {
		raw.Close()
	}
	return conn, err
}

const plainCure = "to reach a plain cluster, give its addresses and --config none"

// errReplacedCA is temporary, because a node that has missed a rotation of the CA renews its certificate by itself.
var errReplacedCA = stderrors.New("its certificate is signed by a replaced CA; start the other members, so that the node " +
	"can renew; if the cluster was recovered from that node, enrol again with a new token")

func clientHandshake(ctx context.Context, raw net.Conn, creds *pki.Credentials, addr string) (*Conn, error) {
	slack := slackOf(raw)
	progress.Excuse(ctx, slack)
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout+slack)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	defer stop()

	config := baseConfig()
	conn := newConn(raw, tls.Client, config)
	config.NextProtos = []string{Protocol}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return creds.TLSCertificate(), nil
	}
	config.InsecureSkipVerify = true // VerifyConnection checks the CA, the cluster and the role instead of a host name
	config.VerifyConnection = func(state tls.ConnectionState) (err error) {
		if conn.peer, err = verifyPeer(state.PeerCertificates, creds); err != nil {
			if creds.Material().IsOfReplacedCA(state.PeerCertificates[0]) {
				return errReplacedCA
			}
			return refused("cannot trust the node at %s: %w", addr, err)
		}
		if !mayServe(ctx, conn.peer.Role) {
			return refused("%s is not a node: it has the certificate of %s", addr, conn.peer.Identity)
		}
		return nil
	}
	err := conn.tls.Handshake()
	if err != nil {
		err = explainHandshake(err, addr)
	} else if socket, isLocal := raw.(*localConn); isLocal {
		err = conn.dropCipherAsClient(socket)
	} else {
		conn.sendPreface(ctx)
	}
	if err == nil {
		err = readRuling(conn, addr)
	}
	if !stop() {
		return nil, errors.New(errors.KindUnavailable, "the TLS handshake with %s did not finish: %w", addr, ctx.Err())
	}
	if err != nil {
		return nil, err
	}
	conn.socket.admit()
	return conn, nil
}

// explainHandshake names the cause of a failed handshake.
func explainHandshake(err error, addr string) error {
	var header tls.RecordHeaderError
	switch {
	case IsRefusal(err):
		return err
	case stderrors.As(err, &header) && string(header.RecordHeader[:4]) == PlainNodeMagic:
		return refused("node %s does not use TLS, but this side does; %s", addr, plainCure)
	case stderrors.As(err, &header):
		return refused("%s is not a dfs node: its reply is not TLS; check the address", addr)
	}
	return errors.New(errors.KindUnavailable, "the TLS handshake with %s failed: %w", addr, err)
}
