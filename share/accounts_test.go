package share

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/auth/account"
	"dfs/internal/base/throttle"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/accountpb"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/expect"
)

var client = netip.MustParseAddr("192.0.2.1")

// household is a share's accounts on a real node.
type household struct {
	*accounttest.Cluster
	accounts *Accounts
}

var must = expect.NoError

func startHousehold(t *testing.T) *household {
	h := &household{Cluster: accounttest.Start(t, "anna", "ben")}
	var err error
	h.accounts, err = OpenAccounts(t.Context(), h.Target, time.Minute, fileconn.Privileges{}, slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(h.accounts.Close)
	return h
}

func (h *household) offerKey(t *testing.T, name string) func() (*User, error) {
	t.Helper()
	enter, err := h.accounts.OfferKey(t.Context(), name, []byte(accounttest.PublicKey))
	must(t, err)
	return enter
}

func (h *household) logIn(t *testing.T, name string) *User {
	t.Helper()
	user, err := h.offerKey(t, name)()
	must(t, err)
	return user
}

func TestHousehold(t *testing.T) {
	t.Parallel()
	h := startHousehold(t)
	t.Run("logins share a connection", h.testLoginsShareAConnection)
	t.Run("a change ends the logins", h.testAChangeEndsTheLogins)
	t.Run("a login right after a change works", h.testALoginRightAfterAChangeWorks)
	t.Run("a key is removed during the handshake", h.testAKeyIsRemovedDuringTheHandshake)
	t.Run("a reconnect keeps the ticket and the bans", h.testAReconnectKeepsTheTicketAndTheBans)
	t.Run("the root hides foreign homes", h.testTheRootHidesForeignHomes)
	t.Run("what arrives is shared", h.testWhatArrivesIsShared)
	t.Run("a home cannot move", h.testAHomeCannotMove)
	t.Run("a home becomes private again", h.testAHomeBecomesPrivateAgain)
	t.Run("status names what is open or hidden", h.testStatusNamesWhatIsOpenOrHidden)
	t.Run("a chmod opens no home", h.testAChmodOpensNoHome)
	t.Run("modes open no other home", h.testModesOpenNoOtherHome)
	t.Run("an open home hides what was moved there", h.testAnOpenHomeHidesWhatWasMovedThere)
}

func (h *household) testLoginsShareAConnection(t *testing.T) {
	users := make([]*User, 8)
	var logins sync.WaitGroup
	for i := range users {
		enter := h.offerKey(t, "Anna")
		logins.Go(func() { users[i], _ = enter() })
	}
	logins.Wait()
	user, err := h.accounts.ByPassword(t.Context(), client, "ANNA ", accounttest.Password)
	must(t, err)
	for i, other := range users {
		if other != user {
			t.Errorf("login %d has its own user", i)
		}
	}
	_, err = user.Files.Stat("/anna")
	must(t, err)
	if h.accounts.known("anna", accounttest.Password) == nil || h.accounts.known("anna", "") != nil {
		t.Error("the share does not remember exactly the right password")
	}
	if h.logIn(t, "ben"); h.accounts.known("ben", "") != nil {
		t.Error("a login with a key admits the empty password")
	}
}

func (h *household) testAChangeEndsTheLogins(t *testing.T) {
	h.Add(t, "cleo")
	ben := h.logIn(t, "ben")
	first, err := h.accounts.ByPassword(t.Context(), client, "cleo", accounttest.Password)
	must(t, err)
	second, err := h.accounts.ChangePassword(t.Context(), client, "cleo", accounttest.Password, "battery staple")
	must(t, err)
	if first.WhileLoggedIn().Err() == nil || h.accounts.known("cleo", accounttest.Password) != nil {
		t.Error("the old password's login goes on")
	}
	accounttest.Write(t, second.Files, "/cleo/kept")
	must(t, h.Accounts.Remove(t.Context(), "cleo"))
	if _, err := second.Files.Stat("/cleo/kept"); err == nil {
		t.Error("the node serves a removed account")
	}
	<-second.WhileLoggedIn().Done()
	if h.accounts.known("cleo", "battery staple") != nil || ben.WhileLoggedIn().Err() != nil {
		t.Error("the share remembers cleo, or has forgotten ben")
	}
	h.WantNames(t, "/cleo", "kept")
}

func (h *household) testALoginRightAfterAChangeWorks(t *testing.T) {
	h.Add(t, "emma")
	_, err := h.accounts.ByPassword(t.Context(), client, "emma", accounttest.Password)
	must(t, err)
	key := account.Key{Fingerprint: account.Fingerprint([]byte("another key"))}
	_, err = h.Accounts.Change(t.Context(), accountrpc.Change{Name: "emma", AddKeys: []account.Key{key}})
	must(t, err)
	emma, err := h.accounts.ByPassword(t.Context(), client, "emma", accounttest.Password)
	must(t, err)
	accounttest.Write(t, emma.Files, "/emma/file")
}

func (h *household) testAKeyIsRemovedDuringTheHandshake(t *testing.T) {
	h.Add(t, "dora")
	enter := h.offerKey(t, "dora")
	removal := accountrpc.Change{Name: "dora", RemoveKey: account.Fingerprint([]byte(accounttest.PublicKey))}
	_, err := h.Accounts.Change(t.Context(), removal)
	must(t, err)
	if _, err := enter(); !errors.Is(err, ErrWrongLogin) {
		t.Errorf("the login gives %v", err)
	}
}

func (h *household) testAReconnectKeepsTheTicketAndTheBans(t *testing.T) {
	var mu sync.Mutex
	var conns []net.Conn
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			conns = append(conns, conn)
		}
		return conn, err
	}
	target := &config.Target{Addrs: h.Target.Addrs, Dial: dial}
	accounts, err := OpenAccounts(t.Context(), target, time.Minute, fileconn.Privileges{}, slog.New(slog.DiscardHandler))
	must(t, err)
	defer accounts.Close()
	ben := (&household{h.Cluster, accounts}).logIn(t, "ben")
	mu.Lock()
	for _, conn := range conns {
		_ = conn.Close() // some are closed already
	}
	mu.Unlock()

	// Without the ticket, the connection would act as root, and its paths would begin at the cluster's root.
	must(t, ben.Files.WriteFile("/ben/program", nil, 0o700))
	defer func() { must(t, h.Homes.Unlink("/ben/program")) }()
	if _, err := ben.Files.ReadDir("/anna"); !errors.Is(err, os.ErrPermission) {
		t.Errorf("listing another home gives %v", err)
	}
	must(t, h.Homes.Chmod("/ben/program", 0o700|os.ModeSetuid))
	if err := ben.Files.Link("/ben/program", "/ben/link"); !errors.Is(err, syscall.EPERM) {
		t.Errorf("linking a set-id file gives %v", err)
	}
}

// A remembered password gets its reply at once. So a guesser knows of a wrong one long before the leader's verdict.
func TestAnAbandonedGuessHoldsUpItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Accounts{guesses: throttle.New[netip.Prefix](WrongPasswordDelay, ChecksMax)}
		start := time.Now()
		for range 3 {
			ctx, hangUp := context.WithCancel(t.Context())
			_, err := a.guess(ctx, client, "guess", func() (*accountpb.Login, error) {
				hangUp()
				return nil, ctx.Err()
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
		}
		if took := time.Since(start); took != 3*WrongPasswordDelay {
			t.Errorf("three guesses took %v", took)
		}
	})
}
