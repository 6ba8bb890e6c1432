package transport

import (
	"context"
	"crypto/tls"
	stderrors "errors"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

// UnlockProtocol is the ALPN name for ListenOptions.Unlock. TLS proves that each side has the key of its certificate.
// The rest of the certificate does not count, so neither a wrong clock nor a new CA keeps a member locked.
const UnlockProtocol = "dfs-unlock/1"

// ErrLocked is part of the error of a dial to a member whose store is locked. Its text begins the member's ruling.
var ErrLocked = stderrors.New("its store is locked")

// RefuseAsLocked is the Admit of a member whose store is locked. Clients keep trying.
func RefuseAsLocked(context.Context, pki.Peer) (pki.Identity, error) {
	return pki.Identity{}, errors.New(errors.KindUnavailable, "%w; start the other members, or run dfs unlock there", ErrLocked)
}

// DialUnlock opens a connection for UnlockProtocol. The caller must check KeyOf.
func DialUnlock(ctx context.Context, creds *pki.Credentials, addr string) (*tls.Conn, error) {
	raw, err := Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	config := baseConfig()
	config.NextProtos = []string{UnlockProtocol}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return creds.TLSCertificate(), nil
	}
	config.InsecureSkipVerify = true // only the peer's key counts
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, stderrors.Join(err, raw.Close())
	}
	return conn, nil
}

// KeyOf returns the key that the peer of an UnlockProtocol connection has proven, or false if there is none.
func KeyOf(conn *tls.Conn) (pki.Fingerprint, bool) {
	state := conn.ConnectionState()
	if state.NegotiatedProtocol != UnlockProtocol || len(state.PeerCertificates) == 0 {
		return pki.Fingerprint{}, false
	}
	return pki.FingerprintOf(state.PeerCertificates[0]), true
}
