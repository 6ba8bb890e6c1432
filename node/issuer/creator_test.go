package issuer_test

import (
	"context"
	"os"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
	"dfs/tests/support/expect"
)

func wantEnded(t *testing.T, ended token.Token) {
	t.Helper()
	_, err := login(t, ended, "late")
	wantError(t, err, errors.KindNotExist, "does not know the token")
}

func TestTokensEndWithTheirNode(t *testing.T) {
	s := newSite(t, "a")
	lines := s.found(&enrol.FirstTokens{Addrs: []string{s.addr("a")}, TTL: time.Hour, Count: 2})
	first, second := expect.Value(token.Parse(lines[0])), expect.Value(token.Parse(lines[1]))
	s.start("a")
	s.join("b", first)
	ended, kept := newToken(t, s.admin("a"), pki.RoleAdmin), newToken(t, s.admin("b"), pki.RoleAdmin)
	noError(t, s.admin("b").RemoveNode(t.Context(), "a", true))
	s.stop("a")
	second.Addrs = s.addrs()
	wantEnded(t, ended)
	wantEnded(t, second)
	expect.Value(login(t, kept, "desk"))
}

func TestTokensEndWithTheirKey(t *testing.T) {
	s := startSite(t, "a")
	dir := s.nodes["a"].dir
	restart := func() {
		s.stop("a")
		s.start("a")
		cert := expect.Value(enrol.Open(dir)).Material().Certificate
		eventually(t, "the certificate is recorded", func() bool {
			e := expect.Value(roster.Load(dir)).WithKey(pki.FingerprintOf(cert))
			return e != nil && e.Expires.Equal(cert.NotAfter)
		})
	}
	kept, ended := newToken(t, s.admin("a"), pki.RoleAdmin), newToken(t, s.admin("a"), pki.RoleAdmin)
	age(t, enrol.AdminDir(dir), dir, time.Hour) // a new certificate for the same key
	restart()
	expect.Value(login(t, kept, "desk"))

	noError(t, os.RemoveAll(enrol.AdminDir(dir)))
	restart()
	wantEnded(t, ended)
}

// A connection outlasts the revocation of its key by up to two seconds.
func TestTokensNeedAnEnrolledCreator(t *testing.T) {
	s := startSite(t, "a")
	operator, desk := s.admin("a"), s.add("desk")
	expect.Value(enrol.Enrol(t.Context(), newToken(t, operator, pki.RoleAdmin), desk.dir, enrol.Options{Name: "desk"}))
	revoked := s.admin("desk")
	expect.Value(revoked.Tokens(t.Context()))
	noError(t, operator.Revoke(t.Context(), "admin@desk"))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // without a connection, the call waits for one
	defer cancel()
	if _, err := revoked.CreateToken(ctx, admin.TokenOptions{Role: "admin"}); err == nil {
		t.Error("a revoked admin has created a token")
	}
}

// Earlier versions kept the tokens of a removed node.
func TestTokensWithoutCreatorArePruned(t *testing.T) {
	s := newSite(t, "a")
	s.found(nil)
	r := expect.Value(roster.Load(s.nodes["a"].dir))
	left := expect.Value(r.AddToken(roster.Grant{Role: pki.RoleAdmin}, 1, time.Hour, "admin@gone", time.Now()))
	noError(t, r.Save(s.nodes["a"].dir))
	s.start("a")
	left.Addrs = s.addrs()
	wantEnded(t, left)
}
