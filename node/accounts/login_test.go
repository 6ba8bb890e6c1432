package accounts

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/peer"

	"dfs/blockstore"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/tests/support/expect"
)

var hashed = sync.OnceValue(func() *account.Password { return account.HashPassword(password) })

func (l *leader) logIn(name, password string) (*accountpb.Login, error) {
	return l.service.LogIn(l.share(), &accountpb.LogInRequest{Name: []byte(name), Password: []byte(password)})
}

func (l *leader) hasEnded(login *accountpb.Login) bool {
	ended := expect.Value(l.service.FindEnded(l.share(), &accountpb.Tickets{Tickets: []string{login.GetTicket()}}))
	return len(ended.GetTickets()) == 1
}

func (l *leader) change(in *accountpb.ChangeRequest) error {
	_, err := l.service.Change(l.admin(), in)
	return err
}

// from returns the context of a call on a plain cluster.
func (l *leader) from(ip string) context.Context {
	return peer.NewContext(l.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP(ip), Port: 1}})
}

func TestWrongPasswordsLookAlike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCatalogLeader(t)
		l.put("Anna", 1000, hashed())
		l.put("keyed", 1001, nil)
		l.must(accountKind.Put(t.Context(), l, "partial", account.Account{Name: "partial", UID: 1, GID: 1, Password: hashed()}, 0))
		for name, guess := range map[string]string{"anna": "wrong", "keyed": "", "partial": password, "missing": password} {
			start := time.Now()
			_, err := l.logIn(name, guess)
			if took := time.Since(start); fmt.Sprint(err) != errWrong().Error() || took != wrongPasswordDelay {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		}
		if login := expect.Value(l.logIn("ANNA ", password)); login.GetName() != "Anna" || login.GetUid() != 1000 {
			t.Errorf("the login is %v", login)
		}
		_, err := l.service.LogIn(l.share(),
			&accountpb.LogInRequest{Name: []byte("anna"), PublicKey: []byte("another"), Password: []byte(password)})
		l.wantError(err, errors.KindPermission, "wrong name")
	})
}

func TestGuessesHoldUpOnlyTheirAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCatalogLeader(t)
		l.put("anna", 1000, hashed())
		l.put("ben", 1001, hashed())
		start := time.Now()
		var guesses sync.WaitGroup
		for _, spelling := range []string{"anna", "Anna", " anna"} {
			guesses.Go(func() { _, _ = l.logIn(spelling, "guess") })
		}
		synctest.Wait()
		if _, err := l.logIn("ben", password); err != nil || time.Since(start) > 0 {
			t.Errorf("ben: %v after %v", err, time.Since(start))
		}
		guesses.Wait()
		if took := time.Since(start); took != 3*wrongPasswordDelay {
			t.Errorf("three guesses took %v", took)
		}
	})
}

func TestEachChangeEndsTheLoginsOfItsAccount(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("anna", 1000, nil)
	l.put("ben", 1001, nil)
	ben := expect.Value(l.logInWithKey("ben"))
	for _, change := range []*accountpb.ChangeRequest{
		{Name: "Anna", Password: []byte(password)},
		{Name: "anna", AddKeys: []*accountpb.Key{keyOf("laptop", "anna@laptop")}},
		{Name: "anna", RemoveKey: "anna@laptop"},
	} {
		anna := expect.Value(l.logInWithKey("anna"))
		if l.hasEnded(anna) {
			t.Fatal("a new login has ended")
		}
		l.must(l.change(change))
		if !l.hasEnded(anna) {
			t.Errorf("a login outlasts %v", change)
		}
	}
	anna := expect.Value(l.logInWithKey("anna"))
	l.must(l.remove("ANNA"))
	l.wantError(l.remove("anna"), errors.KindNotExist, "no account")
	l.put("anna", 1000, nil)
	if !l.hasEnded(anna) || l.hasEnded(ben) {
		t.Error("a login outlasts its account, or ends with another")
	}
	if log := l.audit.String(); !strings.Contains(log, "account=anna by=admin@desk") || strings.Contains(log, password) {
		t.Errorf("the log:\n%s", log)
	}
}

func TestARefusedChangeKeepsTheLogins(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("anna", 1000, nil)
	keys := []*accountpb.Key{keyOf(publicKey, "known")}
	for i := range account.KeysMax - 1 {
		keys = append(keys, keyOf(fmt.Sprint(i), "twin"))
	}
	l.must(l.change(&accountpb.ChangeRequest{Name: "anna", AddKeys: keys}))
	login := expect.Value(l.logInWithKey("anna"))
	for text, in := range map[string]*accountpb.ChangeRequest{
		"no account":           {Name: "ben", Password: []byte(password)},
		"at most 16 keys":      {Name: "anna", AddKeys: []*accountpb.Key{keyOf("more", "")}},
		"has no key":           {Name: "anna", RemoveKey: "missing"},
		"give the fingerprint": {Name: "anna", RemoveKey: "twin"},
		"at least 8":           {Name: "anna", RemoveKey: keys[0].GetFingerprint(), Password: []byte("short")},
	} {
		if err := l.change(in); err == nil || !strings.Contains(err.Error(), text) || l.hasEnded(login) {
			t.Errorf("%s: %v, or the login has ended", text, err)
		}
	}
	l.must(l.change(&accountpb.ChangeRequest{Name: "anna", RemoveKey: keys[0].GetFingerprint()}))
	_, err := l.logInWithKey("anna")
	l.wantError(err, errors.KindPermission, "wrong name")
}

func TestChangeOwnPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newCatalogLeader(t)
		l.put("anna", 1000, hashed())
		l.put("keyed", 1001, nil)
		change := func(name, old, wanted string) (*accountpb.Login, error) {
			return l.service.ChangeOwnPassword(l.share(),
				&accountpb.OwnPasswordRequest{Name: name, OldPassword: []byte(old), NewPassword: []byte(wanted)})
		}
		before := expect.Value(l.logInWithKey("anna"))
		_, err := change("anna", password, "")
		l.wantError(err, errors.KindInvalid, "at least 8")
		for name, old := range map[string]string{"anna": "wrong", "keyed": ""} {
			_, err = change(name, old, "battery staple")
			l.wantError(err, errors.KindPermission, "wrong name")
		}
		if l.hasEnded(before) {
			t.Error("a refusal has ended the login")
		}
		after := expect.Value(change("anna", password, "battery staple"))
		retried := expect.Value(change("anna", password, "battery staple"))
		if !l.hasEnded(before) || l.hasEnded(after) || retried.GetTicket() != after.GetTicket() {
			t.Errorf("the logins are %v, %v and %v", before, after, retried)
		}
		_, err = l.logIn("anna", password)
		l.wantError(err, errors.KindPermission, "wrong name")
	})
}

func TestFindEnded(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("anna", 1000, nil)
	tickets := []string{expect.Value(l.logInWithKey("anna")).GetTicket(), "", "anna", "anna/x/", "missing/0/"}
	in := &accountpb.Tickets{Tickets: tickets}
	if ended := expect.Value(l.service.FindEnded(l.share(), in)).GetTickets(); len(ended) != len(tickets)-1 {
		t.Errorf("ended: %q", ended)
	}
	ended := expect.Value(l.service.FindEnded(l.as(pki.RoleShare, "share@other"), in)).GetTickets()
	if len(ended) != len(tickets) {
		t.Errorf("ended for another share: %q", ended)
	}
	_, err := l.service.FindEnded(l.share(), &accountpb.Tickets{Tickets: make([]string, 2*account.AccountsMax+1)})
	l.wantError(err, errors.KindInvalid, "more than a share can have")
}

func TestAPlainClusterServesOnlyLoopback(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("anna", 1000, nil)
	s, far := l.service, l.from("192.0.2.1")
	errorOf := func(_ any, err error) error { return err }
	for _, err := range []error{
		errorOf(s.Activate(far, nil)), errorOf(s.List(far, nil)), errorOf(s.Change(far, nil)), errorOf(s.Remove(far, nil)),
		errorOf(s.LogIn(far, nil)), errorOf(s.ChangeOwnPassword(far, nil)), errorOf(s.FindEnded(far, nil)),
		errorOf(s.Add(far, &request{Name: "ben", Password: []byte(password)})),
	} {
		l.wantError(err, errors.KindNotSupported, "only on loopback")
	}
	for _, ip := range []string{"127.0.0.1", "::1"} {
		l.must(errorOf(s.List(l.from(ip), nil)))
	}
}

// A follower learns that an entry is committed when it gets the next one.
func TestAFollowerHasAChangeWhenThatReturns(t *testing.T) {
	l := newCatalogLeader(t)
	l.put("anna", 1000, nil)
	follower := &memoryReplica{state: blockstore.NewState()}
	for _, change := range []func() error{
		func() error {
			return l.change(&accountpb.ChangeRequest{Name: "anna", AddKeys: []*accountpb.Key{keyOf("laptop", "")}})
		},
		func() error { return l.remove("anna") },
	} {
		l.must(change())
		follower.catchUp(&memoryReplica{log: l.log[:len(l.log)-1]})
		if got, want := accountKind.Get(follower, "anna").Version, accountKind.Get(l, "anna").Version; got != want {
			t.Errorf("the follower has version %d, and the leader %d", got, want)
		}
	}
}
