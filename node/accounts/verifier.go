package accounts

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/filepb"
	"dfs/node/catalog"
)

const (
	// lagWait is how long a call waits for the replica to learn of its login. The share then tries another node.
	lagWait      = time.Second
	lagPause     = 5 * time.Millisecond
	recheckEvery = time.Second
)

var filesPrefix = "/" + filepb.Files_ServiceDesc.ServiceName + "/"

// Verifier turns a file call with a valid ticket into a call of that account or public link. A share's call without a
// ticket keeps the role share, which package access refuses. A Verifier without a replica changes no call.
type Verifier struct {
	// These must be set before the first call.
	Replica   catalog.Viewer
	ClusterID func() string
	Files     func(context.Context) (fs.FileSystem, error) // the node's own file server

	accounts catalog.Cache[account.Account]
	links    catalog.Cache[publiclink.Link]
	settings catalog.Cache[linkSettings]
}

// ServerOptions must precede those of package access.
func (v *Verifier) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(v.unary), grpc.ChainStreamInterceptor(v.stream)}
}

func (v *Verifier) ticketOf(ctx context.Context, method string) (ticket string, ok bool) {
	if v.Replica == nil || !strings.HasPrefix(method, filesPrefix) {
		return "", false
	}
	values := metadata.ValueFromIncomingContext(ctx, accountpb.TicketKey)
	if len(values) == 0 {
		return "", false
	}
	return values[0], true
}

func (v *Verifier) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (_ any, err error) {
	if ticket, ok := v.ticketOf(ctx, info.FullMethod); ok {
		if ctx, err = v.admit(ctx, ticket, info.FullMethod); err != nil {
			return nil, err
		}
	}
	return handle(ctx, request)
}

// stream ends with the login, so that the account's handles and locks are released.
func (v *Verifier) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	ticket, ok := v.ticketOf(stream.Context(), info.FullMethod)
	if !ok {
		return handle(server, stream)
	}
	ctx, err := v.admit(stream.Context(), ticket, info.FullMethod)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for retry.Sleep(ctx, recheckEvery) == nil {
			if _, err := v.admit(stream.Context(), ticket, info.FullMethod); err != nil {
				return
			}
		}
	}()
	return handle(server, admittedStream{stream, ctx})
}

type admittedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s admittedStream) Context() context.Context { return s.ctx }

// admit returns a context whose caller is the ticket's account or public link.
func (v *Verifier) admit(ctx context.Context, ticket, method string) (context.Context, error) {
	share, usesTLS := access.Caller(ctx)
	var err error
	if usesTLS {
		err = access.Check(share, accountpb.Accounts_LogIn_FullMethodName)
	} else {
		err = checkPrivate(ctx)
	}
	if err != nil {
		return nil, err
	}
	id, version, isLink := publiclink.ParseTicket(ticket)
	for began := time.Now(); v.applied() < version; {
		if time.Since(began) > lagWait || retry.Sleep(ctx, lagPause) != nil {
			return nil, errors.New(errors.KindUnavailable, "this node does not know the login yet; go on with another")
		}
	}
	var identity pki.Identity
	if isLink {
		identity, err = v.admitLink(ctx, id, ticket, share.Name, method)
	} else {
		var a account.Account
		a, err = v.loggedIn(id, ticket, share.Name)
		identity = a.Identity()
	}
	if err != nil {
		return nil, err
	}
	return access.WithCaller(ctx, pki.Peer{Identity: identity}), nil
}

func (v *Verifier) applied() (index uint64) {
	v.Replica.View(func(_ *blockstore.State, applied uint64) { index = applied })
	return index
}

// loggedIn returns the account with that id, if it accepts the ticket.
func (v *Verifier) loggedIn(id, ticket, share string) (account.Account, error) {
	e := v.accounts.Get(accountKind, v.Replica, id)
	if !e.Value.Accepts(ticket, share, e.Version) {
		return account.Account{}, errors.New(errors.KindPermission,
			"the login has ended, because its account was changed or removed")
	}
	return e.Value, nil
}
