package accounts

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/expect"
)

const fileCall = filepb.Files_Lookup_FullMethodName

func withTicket(ctx context.Context, ticket string) context.Context {
	return metadata.NewIncomingContext(ctx, metadata.Pairs(accountpb.TicketKey, ticket))
}

// callerOf returns whom the handler of a call with a ticket sees.
func callerOf(ctx context.Context, v *Verifier, method, ticket string) (id pki.Identity, _ error) {
	_, err := v.unary(withTicket(ctx, ticket), nil, &grpc.UnaryServerInfo{FullMethod: method},
		func(ctx context.Context, _ any) (any, error) {
			id, _ = access.Caller(ctx)
			return nil, nil
		})
	return id, err
}

func TestATicketWorksOnlyForItsShareAndForFiles(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("Anna", 1000, nil)
	l.put("ben", 1001, nil)
	v, ticket := &Verifier{Replica: l}, expect.Value(l.logInWithKey("anna")).GetTicket()
	want := pki.Identity{Role: pki.RoleClient, Name: "account:Anna", UID: 1000, GID: 1000, Groups: []uint32{70000}, Subtree: "/home"}
	if id, err := callerOf(l.share(), v, fileCall, ticket); err != nil || !reflect.DeepEqual(id, want) {
		t.Errorf("got %+v, %v", id, err)
	}
	for _, wrong := range []string{"", "anna", ticket + "x", "ben" + ticket[len("anna"):]} {
		_, err := callerOf(l.share(), v, fileCall, wrong)
		l.wantError(err, errors.KindPermission, "the login has ended")
	}
	_, err := callerOf(l.as(pki.RoleShare, "share@other"), v, fileCall, ticket)
	l.wantError(err, errors.KindPermission, "the login has ended")
	for _, role := range []pki.Role{pki.RoleMount, pki.RoleStorage, pki.RoleClient, pki.RoleMonitor} {
		_, err := callerOf(l.as(role, "share@box"), v, fileCall, ticket)
		l.wantError(err, errors.KindAccess, "needs the role")
	}
	if id, _ := callerOf(l.share(), v, accountpb.Accounts_List_FullMethodName, ticket); id.Role != pki.RoleShare {
		t.Errorf("outside the file service: %+v", id)
	}
	if id, _ := callerOf(l.share(), new(Verifier), fileCall, ticket); id.Role != pki.RoleShare {
		t.Errorf("on a storage node: %+v", id)
	}
}

func TestATicketOfAPlainClusterWorksOnlyOnLoopback(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("anna", 1000, nil)
	v, local := &Verifier{Replica: l}, l.from("127.0.0.1")
	login := expect.Value(l.service.LogIn(local, &accountpb.LogInRequest{Name: []byte("anna"), PublicKey: []byte(publicKey)}))
	if id, err := callerOf(local, v, fileCall, login.GetTicket()); err != nil || id.UID != 1000 {
		t.Errorf("got %+v, %v", id, err)
	}
	_, err := callerOf(l.from("192.0.2.1"), v, fileCall, login.GetTicket())
	l.wantError(err, errors.KindNotSupported, "only on loopback")
}

func TestALaggingReplicaDoesNotJudgeATicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCatalogLeader(t)
		follower := &memoryReplica{state: blockstore.NewState()}
		v := &Verifier{Replica: follower}
		tickets := make([]string, 2)
		l.put("anna", 1000, nil)
		for i := range tickets { // the follower first lacks the account, and then its change
			l.must(l.change(&accountpb.ChangeRequest{Name: "anna"}))
			tickets[i] = expect.Value(l.logInWithKey("anna")).GetTicket()
			_, err := callerOf(l.share(), v, fileCall, tickets[i])
			l.wantError(err, errors.KindUnavailable, "go on with another")
			time.AfterFunc(lagWait/2, func() { follower.catchUp(l.memoryReplica) })
			_, err = callerOf(l.share(), v, fileCall, tickets[i])
			l.must(err)
		}
		_, err := callerOf(l.share(), v, fileCall, tickets[0])
		l.wantError(err, errors.KindPermission, "the login has ended")
	})
}

func TestAStreamEndsWithItsLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCatalogLeader(t)
		l.put("anna", 1000, nil)
		v := &Verifier{Replica: l}
		stream := admittedStream{ctx: withTicket(l.share(), expect.Value(l.logInWithKey("anna")).GetTicket())}
		serve := func() error {
			return v.stream(nil, stream, &grpc.StreamServerInfo{FullMethod: fileCall}, func(_ any, s grpc.ServerStream) error {
				if id, _ := access.Caller(s.Context()); id.UID != 1000 {
					t.Errorf("the stream is that of %+v", id)
				}
				<-s.Context().Done()
				return nil
			})
		}
		removal := time.Now().Add(time.Minute + time.Millisecond)
		time.AfterFunc(time.Until(removal), func() { _ = l.remove("anna") })
		l.must(serve())
		if after := time.Since(removal); after < 0 || after > recheckEvery {
			t.Errorf("the stream has ended %v after the removal", after)
		}
		l.wantError(serve(), errors.KindPermission, "the login has ended")
	})
}
