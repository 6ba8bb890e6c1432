package accounts

import (
	"context"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/node/catalog"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/filepb"
)

const (
	// lagWait is how long a call waits for the replica to learn of its login. The share then tries another node.
	lagWait      = time.Second
	lagPause     = 5 * time.Millisecond
	recheckEvery = time.Second
)

var filesPrefix = "/" + filepb.Files_ServiceDesc.ServiceName + "/"

// Verifier turns a file call with a valid ticket into a call of that account. A share's call without a ticket keeps the
// role share, which package access refuses. A Verifier without a replica changes no call.
type Verifier struct {
	// Replica must be set before the first call.
	Replica catalog.Viewer

	decoded sync.Map // from the id of an account to its entry, which may be out of date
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
		if ctx, err = v.admit(ctx, ticket); err != nil {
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
	ctx, err := v.admit(stream.Context(), ticket)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for retry.Sleep(ctx, recheckEvery) == nil {
			if _, err := v.admit(stream.Context(), ticket); err != nil {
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

// admit returns a context whose caller is the ticket's account.
func (v *Verifier) admit(ctx context.Context, ticket string) (context.Context, error) {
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
	id, version := account.ParseTicket(ticket)
	e, applied := v.get(id)
	for began := time.Now(); applied < version; e, applied = v.get(id) {
		if time.Since(began) > lagWait || retry.Sleep(ctx, lagPause) != nil {
			return nil, errors.New(errors.KindUnavailable, "this node does not know the login yet; go on with another")
		}
	}
	if !e.Value.Accepts(ticket, share.Name, e.Version) {
		return nil, errors.New(errors.KindPermission, "the login has ended, because its account was changed or removed")
	}
	return access.WithCaller(ctx, pki.Peer{Identity: e.Value.Identity()}), nil
}

// get returns an account as of at least the log index applied. It decodes each version once.
func (v *Verifier) get(id string) (e entry, applied uint64) {
	var stored blockstore.CatalogEntry
	var found bool
	v.Replica.View(func(s *blockstore.State, index uint64) {
		stored, found = s.CatalogGet(accountKind.Prefix + id)
		applied = index
	})
	if !found {
		v.decoded.Delete(id)
		return entry{}, applied
	}
	if known, ok := v.decoded.Load(id); ok && known.(entry).Version == stored.Version {
		return known.(entry), applied
	}
	e = accountKind.Get(v.Replica, id)
	v.decoded.Store(id, e)
	return e, applied
}
