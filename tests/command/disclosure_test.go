package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/fileserver/mounting"
	"dfs/internal/net/transport"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func TestMisplacedTokenIsNotShown(t *testing.T) {
	s := startSecureSite(t)
	token := strings.TrimSpace(s.token("admin"))
	secret := token[8:20]
	want(t, "cert revoke", s.on("a", "cert", "revoke", token), 1, "dfs token rm ")
	for _, command := range []string{"", "cert revoke", "node remove", "snapshot rm", "token create --role"} {
		r := s.on("a", append(strings.Fields(command), token)...)
		if r.code == 0 || strings.Contains(r.out+r.errors, secret) {
			t.Errorf("dfs %s TOKEN: %+v", command, r)
		}
	}
	s.login("admin")
	client, err := admin.Dial(t.Context(), []string{s.addr}, admin.Options{Dial: transport.Dialer(s.credentials("admin"))})
	must(t, err)
	defer client.Close()
	for _, err := range []error{client.Revoke(t.Context(), token), client.RemoveToken(t.Context(), token)} {
		if err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("a program gets %v", err)
		}
	}
	if log := s.read("node.log"); strings.Contains(log, secret) || !strings.Contains(log, "Enrolment.Revoke") {
		t.Errorf("the node's log:\n%s", log)
	}
}

func TestMountLogIsPrivateAndPointIsEscaped(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	s := startSecureSite(t)
	dir := s.mountPoint("red\x1b[31m")
	log, helper := mounting.DefaultLog(dir), s.path("umount.fuse.dfs")
	t.Cleanup(func() { _ = os.Remove(log) })
	want(t, "install-helpers", s.on("a", "install-helpers", "--dir", filepath.Dir(helper)), 0, "")
	for _, what := range []string{"a new log", "the log of an earlier version"} {
		want(t, "mount", s.on("a", "mount", dir), 0, `red\\x1b\[31m`)
		want(t, "umount", run(t, "", nil, helper, "-v", dir), 0, `red\\x1b\[31m`)
		info, err := os.Stat(log)
		must(t, err)
		if info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v", what, info.Mode())
		}
		must(t, os.Chmod(log, 0o644))
	}
}
