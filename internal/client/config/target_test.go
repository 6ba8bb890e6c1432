package config

import (
	"os"
	"strings"
	"testing"

	"dfs/internal/auth/pki"
	"dfs/internal/client/enrol"
)

func TestResolve(t *testing.T) {
	implicit := load(t, t.TempDir(), sample)
	if _, err := enrol.Found(map[string]string{"a": implicit.CredentialsDir()}, nil); err != nil {
		t.Fatal(err)
	}
	if err := implicit.RememberMembers([]string{"learned:7470"}); err != nil {
		t.Fatal(err)
	}
	t.Setenv(Variable, implicit.Dir)
	explicit, err := Find("")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		config      *Config
		addrs, want string
		tls         bool
	}{
		{implicit, "", "10.0.0.3:7470 learned:7470 10.0.0.1:7470 boxb:7470", true},
		{implicit, "BoxB:7470", "BoxB:7470", true},
		{implicit, "other:7470 learned:7470", "other:7470 learned:7470", true},
		{implicit, "boxb:7471", "boxb:7471", false},
		{explicit, "other:7470", "other:7470", true},
		{nil, "boxb:7470", "boxb:7470", false},
	} {
		target, err := resolve(c.config, strings.Fields(c.addrs))
		if err != nil || strings.Join(target.Addrs, " ") != c.want || (target.Dial != nil) != c.tls {
			t.Fatalf("%q: got %+v, %v; want %s, TLS %v", c.addrs, target, err, c.want, c.tls)
		}
		if c.tls && target.Credentials.Identity().Role != pki.RoleAdmin {
			t.Errorf("a command on a node acts as %s", target.Credentials.Identity())
		}
	}
	if target, err := Resolve(None, []string{"boxb:7470"}); err != nil || target.Dial != nil {
		t.Errorf("%s does not override $%s: %+v, %v", None, Variable, target, err)
	}
	if err := os.RemoveAll(implicit.CredentialsDir()); err != nil {
		t.Fatal(err)
	}
	if target, err := resolve(implicit, []string{"boxb:7470"}); err == nil {
		t.Errorf("a configured address without credentials gives %+v", target)
	}
}
