package issuer_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
	"dfs/internal/net/transport"
	"dfs/tests/support/expect"
)

// One node founds a cluster, and two join with its first token.
func TestEnrolment(t *testing.T) {
	s := newSite(t, "a")
	lines := s.found(&enrol.FirstTokens{Addrs: []string{s.addr("a")}, TTL: time.Hour, Count: 2})
	first, second := expect.Value(token.Parse(lines[0])), expect.Value(token.Parse(lines[1]))
	s.start("a")
	s.join("b", first)
	s.join("c", second)
	_, err := login(t, first, "d")
	wantError(t, err, errors.KindPermission, "used up (1 of 1 uses)")
	operator := s.admin("b")
	for name, test := range map[string]func(*testing.T, *site, *admin.Client){
		"the token decides the identity": testIdentity,
		"bad tokens":                     testBadTokens,
		"refusals cost no use":           testRefusalsCostNoUse,
		"a lost reply costs no use":      testLostReply,
		"one use admits one":             testOneUse,
		"lagging follower":               testLaggingFollower,
		"revocation":                     testRevocation,
		"a revoked admin's tokens":       testRevokedAdminsTokens,
		"no lock-out":                    testNoLockOut,
		"renewal":                        testRenewal,
	} {
		t.Run(name, func(t *testing.T) { test(t, s, operator) })
	}
}

func testIdentity(t *testing.T, s *site, operator *admin.Client) {
	grant := admin.Grant{Role: "client", UID: 7, GID: 8, Groups: []uint32{9}, Subtree: "/photos", ReadOnly: true}
	line := expect.Value(operator.CreateToken(t.Context(), admin.TokenOptions{Grant: grant, Uses: 2}))
	with := expect.Value(token.Parse(line))
	with.Role, with.Addrs = pki.RoleAdmin, []string{s.addr(s.follower())}
	for _, name := range []string{"client@ann", "client@ann-2"} {
		creds := expect.Value(login(t, with, "ann"))
		want := pki.Identity{Cluster: creds.Identity().Cluster, Name: name, Role: pki.RoleClient,
			UID: 7, GID: 8, Groups: []uint32{9}, Subtree: "/photos", ReadOnly: true}
		if !creds.Identity().Equal(want) {
			t.Errorf("enrolled as %#v", creds.Identity())
		}
		if _, err := pki.LoadCA(creds.Dir()); !errors.Is(err, errors.KindNotExist) {
			t.Errorf("a client's copy of the CA: %v", err)
		}
	}
	id := with.Secret.ID()
	if !s.logged("token created", id, "by=admin@b") || !s.logged("enrolled", id, "name=client@ann") {
		t.Error("the log does not say who made and who used the token")
	}
	stored := []byte(s.logText())
	s.nodes["a"].node.Replica().View(func(state *blockstore.State, _ uint64) { stored = append(stored, state.Encode()...) })
	encoded := expect.Value(json.Marshal(with.Secret))
	for _, secret := range [][]byte{with.Secret[:], encoded, []byte(line), []byte("PRIVATE KEY")} {
		if bytes.Contains(stored, secret) {
			t.Errorf("the state or the log has the secret %q", secret)
		}
	}
}

func testBadTokens(t *testing.T, _ *site, operator *admin.Client) {
	brief := expect.Value(token.Parse(expect.Value(operator.CreateToken(t.Context(),
		admin.TokenOptions{Role: "mount", TTL: time.Second}))))
	removed, foreign := newToken(t, operator, pki.RoleMount), newToken(t, operator, pki.RoleMount)
	noError(t, operator.RemoveToken(t.Context(), removed.Secret.ID()))
	wantError(t, operator.RemoveToken(t.Context(), removed.Secret.ID()), errors.KindNotExist, "dfs token ls")
	_, err := login(t, removed, "desk")
	wantError(t, err, errors.KindNotExist, "it was removed")

	foreign.CA = expect.Value(pki.NewCA()).Fingerprint()
	_, err = login(t, foreign, "desk")
	wantError(t, err, errors.KindForeign, "another cluster")

	eventually(t, "the token expires", func() bool { return tokenState(t, operator, brief).State == "expired" })
	pruned := brief
	pruned.Secret = token.NewSecret()
	brief.Expires = brief.Expires.Add(time.Hour)
	for _, with := range []token.Token{brief, pruned} {
		_, err = login(t, with, "desk")
		wantError(t, err, errors.KindPermission, "the token expired at")
	}
}

func tokenState(t *testing.T, operator *admin.Client, of token.Token) admin.Token {
	list := expect.Value(operator.Tokens(t.Context()))
	return list[slices.IndexFunc(list, func(t admin.Token) bool { return t.ID == of.Secret.ID() })]
}

func testRefusalsCostNoUse(t *testing.T, _ *site, operator *admin.Client) {
	with := newToken(t, operator, pki.RoleNode)
	_, err := login(t, with, "b")
	wantError(t, err, errors.KindExist, "taken by a member")

	late := func() time.Time { return time.Now().Add(-72 * time.Hour) }
	_, err = enrol.Enrol(t.Context(), with, t.TempDir(), enrol.Options{Name: "spare", Now: late})
	wantError(t, err, errors.KindInvalid, "a clock is wrong")

	file := filepath.Join(t.TempDir(), "file")
	noError(t, os.WriteFile(file, nil, 0o600))
	_, err = enrol.Enrol(t.Context(), with, file, enrol.Options{Name: "spare"})
	wantError(t, err, errors.KindNotDir, "the credentials directory")

	expect.Value(login(t, with, "spare"))
	_, err = login(t, newToken(t, operator, pki.RoleNode), "spare")
	wantError(t, err, errors.KindExist, "dfs cert revoke spare")
	noError(t, operator.Revoke(t.Context(), "spare"))
	if certificate(t, operator, "admin@spare") != nil {
		t.Error("a revoked node's admin identity stays enrolled")
	}
}

// deafConn loses what arrives once deaf reports true.
type deafConn struct {
	net.Conn
	deaf func() bool
}

func (c deafConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.deaf() {
		return 0, net.ErrClosed
	}
	return n, err
}

func testLostReply(t *testing.T, _ *site, operator *admin.Client) {
	with, dir := newToken(t, operator, pki.RoleNode), t.TempDir()
	_, err := enrol.Enrol(t.Context(), with, dir, enrol.Options{Name: "unlucky", Wait: time.Nanosecond,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := transport.Dial(ctx, addr)
			return deafConn{conn, func() bool { return tokenState(t, operator, with).Used > 0 }}, err
		}})
	wantError(t, err, errors.KindUnavailable, "cannot enrol")
	_, err = enrol.Enrol(t.Context(), with, dir, enrol.Options{Name: "other"})
	wantError(t, err, errors.KindExist, "as node unlucky")
	for range 2 { // the second time, the keys are in their key files
		expect.Value(enrol.Enrol(t.Context(), with, dir, enrol.Options{Name: "unlucky"}))
	}
	if used := tokenState(t, operator, with).Used; used != 1 {
		t.Errorf("%d uses", used)
	}
	noError(t, operator.Revoke(t.Context(), "unlucky"))
	_, err = enrol.Enrol(t.Context(), with, dir, enrol.Options{Name: "unlucky"})
	wantError(t, err, errors.KindPermission, "used up")
}

func testOneUse(t *testing.T, s *site, operator *admin.Client) {
	with := newToken(t, operator, pki.RoleMonitor)
	var admitted atomic.Int64
	var wg sync.WaitGroup
	for _, addr := range slices.Repeat(s.addrs(), 2) {
		with := with
		with.Addrs = []string{addr}
		wg.Go(func() {
			if _, err := login(t, with, "racer"); err == nil {
				admitted.Add(1)
			} else if !strings.Contains(err.Error(), "used up") {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if admitted.Load() != 1 {
		t.Errorf("%d were admitted", admitted.Load())
	}
}

func testLaggingFollower(t *testing.T, s *site, operator *admin.Client) {
	follower := s.follower()
	_, release, err := s.nodes[follower].node.Replica().HoldApply(t.Context())
	noError(t, err)
	defer release()
	noError(t, reach(t, expect.Value(login(t, newToken(t, operator, pki.RoleMount), "early")), s.addr(follower)))
}

func testRevocation(t *testing.T, s *site, operator *admin.Client) {
	creds := expect.Value(login(t, newToken(t, operator, pki.RoleMount), "thief"))
	before := expect.Value(pki.NewCredentials(creds.Material()))
	renewer := enrol.Renewer{Credentials: creds, Addrs: s.addrs, Dial: transport.Dialer(creds)}
	noError(t, renewer.Renew(t.Context()))
	var conns []net.Conn
	for _, addr := range s.addrs() {
		conn := expect.Value(transport.Dialer(creds)(t.Context(), addr))
		defer conn.Close()
		expect.Value(conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"))) // so it may idle
		conns = append(conns, conn)
	}
	noError(t, operator.Revoke(t.Context(), "mount@thief"))
	for _, conn := range conns {
		noError(t, conn.SetDeadline(time.Now().Add(25*time.Second))) // less than gRPC's keepalive
		if _, err := new(bytes.Buffer).ReadFrom(conn); os.IsTimeout(err) {
			t.Fatal("a revoked certificate's connection stays open")
		}
		if addr := conn.RemoteAddr().String(); !refuses(t, creds, addr) || !refuses(t, before, addr) {
			t.Errorf("%s accepts a revoked certificate", addr)
		}
	}
	if err := renewer.Renew(t.Context()); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("renewing a revoked certificate: %v", err)
	}
	if !s.logged("Revoke", "by=admin@b", "mount@thief") {
		t.Error("the revocation is not logged")
	}
}

func testRevokedAdminsTokens(t *testing.T, s *site, operator *admin.Client) {
	creds := expect.Value(login(t, newToken(t, operator, pki.RoleAdmin), "stolen"))
	stolen := expect.Value(admin.Dial(t.Context(), s.addrs(), admin.Options{Dial: transport.Dialer(creds)}))
	defer stolen.Close()
	theirs, ours := newToken(t, stolen, pki.RoleAdmin), newToken(t, operator, pki.RoleMonitor)
	noError(t, operator.Revoke(t.Context(), "admin@stolen"))
	_, err := login(t, theirs, "stolen")
	wantError(t, err, errors.KindNotExist, "it was removed")
	expect.Value(login(t, ours, "screen"))
}

func testNoLockOut(t *testing.T, _ *site, operator *admin.Client) {
	for _, name := range []string{"a", "admin@a", "admin@b"} {
		wantError(t, operator.Revoke(t.Context(), name), errors.KindBusy, "dfs node remove")
	}
	wantError(t, operator.Revoke(t.Context(), ""), errors.KindNotExist, "dfs cert ls")
}

func testRenewal(t *testing.T, s *site, operator *admin.Client) {
	const old = 300 * 24 * time.Hour
	fresh := func(dir string) bool {
		return !enrol.Due(expect.Value(pki.LoadCredentials(dir)).Material().Certificate, time.Now())
	}
	node := s.nodes["c"].dir
	age(t, node, node, old)
	age(t, enrol.AdminDir(node), node, old)

	dir := expect.Value(login(t, newToken(t, operator, pki.RoleMount), "laptop")).Dir()
	age(t, dir, node, old)
	creds := expect.Value(enrol.Open(dir))
	renewer := enrol.Renewer{Credentials: creds, Addrs: s.addrs, Dial: transport.Dialer(creds), Every: time.Hour}
	eventually(t, "a short command renews", func() bool {
		renewer.Start()()
		return fresh(dir)
	})
	renewer.Every = 20 * time.Millisecond
	defer renewer.Start()()
	age(t, dir, node, old)
	eventually(t, "a mount and a node renew", func() bool { return fresh(dir) && fresh(node) && fresh(enrol.AdminDir(node)) })
}
