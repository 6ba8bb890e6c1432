package fileconn

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/accountpb"
)

// NoTicket is the Options.Ticket of a connection that acts as its certificate, or as the ids that it claims.
const NoTicket = "none"

// Options apply on every node that a connection uses. A forgotten field never adds rights: DialWith refuses an empty
// Ticket, and the zero Privileges allow nothing.
type Options struct {
	Ticket         string // of the account that the connection acts as, or NoTicket
	Allow          Privileges
	Name           string               // what operators see instead of the client's address; may be ""
	MembersChanged func(addrs []string) // is called with each new list of the members; may be nil
	Ended          func(cause error)    // is called once, when calls begin to fail with history.ErrOther; may be nil
	// BeforeChange may refuse each attempt of a change. through is the change's file, or nil. It may be nil.
	BeforeChange func(ctx context.Context, a *Attachment, through *Open) error
}

// Unrestricted returns the Options of a client that acts for its own user, and whose rights only the nodes limit.
func Unrestricted() Options { return Options{Ticket: NoTicket, Allow: allPrivileges} }

// isTicketRefused reports whether err is a node's refusal of the ticket, which no other node would accept either.
func (o Options) isTicketRefused(err error) bool {
	return o.Ticket != NoTicket && errors.Is(err, errors.KindPermission)
}

func (o Options) dialOptions() []grpc.DialOption {
	if o.Ticket == NoTicket {
		return nil
	}
	return []grpc.DialOption{grpc.WithPerRPCCredentials(callMetadata{accountpb.TicketKey: o.Ticket})}
}

// introduce adds the client's name, version and label to the context of an Attach call.
func (o Options) introduce(ctx context.Context, label string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, lockstate.ThinNameKey, o.Name, lockstate.ThinVersionKey, version.Current(),
		lockstate.ThinLabelKey, label)
}

// callMetadata implements credentials.PerRPCCredentials.
type callMetadata map[string]string

func (m callMetadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return m, nil
}

// RequireTransportSecurity is false, because TLS lies below gRPC.
func (callMetadata) RequireTransportSecurity() bool { return false }
