package exchange

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
)

const handshakeWait = 5 * time.Second

// Newcomer is the side of the exchange that enrols.
type Newcomer struct {
	Token token.Token
	Name  string          // Request.Name
	Keys  []crypto.Signer // Request.Keys
	Place Place
	Now   func() time.Time
}

// RefusedError is the cluster's refusal, as opposed to a failure to reach or to recognise a node.
type RefusedError struct{ error }

// Unwrap returns the refusal with its kind.
func (e RefusedError) Unwrap() error { return e.error }

// Ask runs the exchange on conn, and closes conn. The secret is sent only to a node of the token's cluster.
func (n *Newcomer) Ask(ctx context.Context, raw net.Conn) (*Reply, error) {
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn, err := n.handshake(ctx, raw)
	if err != nil {
		return nil, err
	}
	request, err := n.request(conn)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(admitWait + replyWait)) // fails only on a closed connection, as the write then does
	if err := write(conn, request); err != nil {
		return nil, err
	}
	reply, err := read[Reply](conn, replyBytesMax)
	if err != nil {
		return nil, err
	}
	if r := reply.Refusal; r != nil {
		return nil, RefusedError{errors.New(r.Kind, "%s", r.Text)}
	}
	return reply, nil
}

func (n *Newcomer) handshake(ctx context.Context, raw net.Conn) (*tls.Conn, error) {
	var untrusted error
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{transport.EnrolProtocol},
		InsecureSkipVerify: true, // nodes have no host names; VerifyConnection does the check
		VerifyConnection: func(state tls.ConnectionState) error {
			untrusted = n.verify(state.PeerCertificates)
			return untrusted
		},
	})
	ctx, cancel := context.WithTimeout(ctx, handshakeWait)
	defer cancel()
	switch err := conn.HandshakeContext(ctx); {
	case untrusted != nil:
		return nil, untrusted
	case err != nil:
		return nil, errors.New(errors.KindUnavailable, "no TLS handshake (%w): is this a node of a cluster that uses TLS?", err)
	}
	return conn, nil
}

func (n *Newcomer) verify(chain []*x509.Certificate) error {
	i := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return c.IsCA && pki.FingerprintOf(c) == n.Token.CA })
	if i < 0 {
		return errors.New(errors.KindForeign,
			"the token belongs to another cluster: create one on this cluster (dfs token create)")
	}
	peer, err := pki.Verify(chain, chain[i:i+1])
	if err != nil {
		return err
	}
	if peer.Role != pki.RoleNode {
		return errors.New(errors.KindForeign, "the peer is not a node, but %s", peer.Identity)
	}
	return peer.CheckDates(n.Now())
}

func (n *Newcomer) request(conn *tls.Conn) (*Request, error) {
	signed, err := challenge(conn)
	if err != nil {
		return nil, err
	}
	r := &Request{Secret: n.Token.Secret, Name: n.Name, Now: n.Now(), Place: n.Place}
	for _, key := range n.Keys {
		var k Key
		if k.Public, err = pki.MarshalPublicKey(key.Public()); err != nil {
			return nil, err
		}
		if k.Proof, err = key.Sign(rand.Reader, signed, crypto.SHA256); err != nil {
			return nil, err
		}
		r.Keys = append(r.Keys, k)
	}
	return r, nil
}
