package fileconn

import (
	"context"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/accountpb"
)

// Login makes a connection act as an account.
type Login struct {
	Ticket string
	// Dial replaces the dialer of DialWith, so that a share's connections need no credentials of their own.
	Dial cluster.Dialer
}

type loginKey struct{}

// WithLogin returns a context for DialWith.
func WithLogin(ctx context.Context, l Login) context.Context {
	return context.WithValue(ctx, loginKey{}, l)
}

// hasEnded reports whether err is a node's refusal of the ticket, which no other node would accept either.
func (l Login) hasEnded(err error) bool {
	return l.Ticket != "" && errors.Is(err, errors.KindPermission)
}

func (l Login) dialOptions() []grpc.DialOption {
	if l.Ticket == "" {
		return nil
	}
	return []grpc.DialOption{grpc.WithPerRPCCredentials(ticketMetadata{accountpb.TicketKey: l.Ticket})}
}

// ticketMetadata implements credentials.PerRPCCredentials.
type ticketMetadata map[string]string

func (m ticketMetadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return m, nil
}

// RequireTransportSecurity is false, because TLS lies below gRPC.
func (ticketMetadata) RequireTransportSecurity() bool { return false }
