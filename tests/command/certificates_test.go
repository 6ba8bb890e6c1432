package command

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
)

func TestTokenAndCertCommands(t *testing.T) {
	s := startSecureSite(t)
	for flags, says := range map[string]string{
		"":                                "--role is missing",
		"--role king":                     "unknown role",
		"--role mount --read-only":        "needs --role client",
		"--role mount --uses 0":           "give 1 to",
		"--role mount --ttl 0":            "such as 1h",
		"--role client --uid www":         "not a numeric id",
		"--role client --gid 4294967295":  "not a numeric id",
		"--role client --subtree=":        "such as /photos",
		"--role client --subtree /a/../b": "such as /photos",
	} {
		want(t, flags, s.on("a", append([]string{"token", "create"}, strings.Fields(flags)...)...), 2, says)
	}
	created := s.on("a", "token", "create", "--role", "client", "--uid", "7",
		"--subtree", "//photos/", "--read-only", "--uses", "2")
	if !regexp.MustCompile(`^dfs1[a-z2-7]+\n$`).MatchString(created.out) {
		t.Fatalf("token create: %+v", created)
	}
	want(t, "login", s.on("laptop", "login", created.out), 0, "")
	var tokens []admin.Token
	if err := json.Unmarshal([]byte(s.on("a", "token", "ls", "--json").out), &tokens); err != nil || !slices.ContainsFunc(tokens,
		func(t admin.Token) bool {
			return t.GID == 7 && t.Subtree == "/photos" && t.ReadOnly && t.Used == 1 && t.Uses == 2
		}) {
		t.Errorf("token ls --json: %+v, %v", tokens, err)
	}
	want(t, "token ls", s.on("a", "token", "ls"), 0, "1 of 2")
	want(t, "token ls as a client", s.on("laptop", "token", "ls"), 1, "needs the role admin")
	want(t, "token rm", s.on("a", "token", "rm", created.out), 0, "is removed")
	want(t, "login with a removed token", s.on("bob", "login", created.out), 1, "it was removed")

	var certs []admin.Certificate
	if err := json.Unmarshal([]byte(s.on("a", "cert", "ls", "--json").out), &certs); err != nil || len(certs) != 3 {
		t.Fatalf("cert ls --json: %+v, %v", certs, err)
	}
	client := certs[2].Name
	want(t, "rotate-ca", s.on("a", "cert", "rotate-ca"), 0, "still trust the old CA: "+client)
	want(t, "cert ls", s.on("a", "cert", "ls"), 0, "trusts an old CA")
	want(t, "cert renew", s.on("laptop", "cert", "renew"), 0, "valid until")
	if listed := s.on("a", "cert", "ls"); strings.Contains(listed.out, "old CA") {
		t.Errorf("after the renewal: %+v", listed)
	}
	want(t, "revoking the only admin", s.on("a", "cert", "revoke", "admin@a"), 1, "dfs node remove a")
	want(t, "cert revoke", s.on("a", "cert", "revoke", client), 0, "is revoked")
	harness.Eventually(t, time.Minute, "the client is refused", func() bool {
		r := s.on("laptop", "cert", "renew")
		return r.code == 1 && strings.Contains(r.errors, "is revoked")
	})
}
