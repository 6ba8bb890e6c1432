// Package access decides what the peer of a TLS connection may do. Package transport has verified the peer before.
package access

import (
	"context"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"dfs/internal/auth/pki"
)

// Registry knows which public keys are enrolled. A signature alone is not enough, because a removed node still has
// the CA's key.
type Registry interface {
	// Enrolled returns the identity that p's key is enrolled with. That identity counts, not the certificate's.
	//
	// A node calls it after each handshake, for the connections that it accepts and for those that it dials. It
	// calls it again every second for each key with an open connection, so the usual answer must be cheap.
	// Calls are concurrent, and ctx ends within a few seconds.
	//
	// An error of KindUnavailable or KindTimeout means that the registry cannot tell now: a new connection is
	// refused and retried, and an open one stays. Any other error ends the connection. The peer sees the text.
	Enrolled(ctx context.Context, p pki.Peer) (pki.Identity, error)
}

// authInfo carries the verified peer of a connection through gRPC.
type authInfo struct {
	credentials.CommonAuthInfo
	peer pki.Peer
}

func (authInfo) AuthType() string { return "dfs-tls" }

// AuthInfo returns what a server's handshake must give gRPC for Caller to find p.
func AuthInfo(p pki.Peer) credentials.AuthInfo {
	return authInfo{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}, p}
}

// Caller returns the identity behind the gRPC call that ctx belongs to. On a plain cluster it returns false.
func Caller(ctx context.Context) (pki.Identity, bool) {
	p, ok := CallerPeer(ctx)
	return p.Identity, ok
}

// CallerName returns the name in the caller's certificate. All callers of a plain cluster have the name "".
func CallerName(ctx context.Context) string {
	id, _ := Caller(ctx)
	return id.Name
}

// ReadsAllFiles reports whether the caller may read every file, and so may learn paths from the status.
func ReadsAllFiles(ctx context.Context) bool {
	id, known := Caller(ctx)
	return !known || id.Role == pki.RoleAdmin || id.Role == pki.RoleMount || id.Role == pki.RoleNode
}

// CallerPeer is Caller with the caller's certificate.
func CallerPeer(ctx context.Context) (pki.Peer, bool) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return pki.Peer{}, false
	}
	info, ok := p.AuthInfo.(authInfo)
	return info.peer, ok
}

// WithCaller returns a context for which CallerPeer returns p. It keeps the address of the connection, if there is one.
func WithCaller(ctx context.Context, p pki.Peer) context.Context {
	caller := peer.Peer{AuthInfo: authInfo{peer: p}}
	if old, ok := peer.FromContext(ctx); ok {
		caller.Addr = old.Addr
	}
	return peer.NewContext(ctx, &caller)
}
