package command

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/machine"
)

func TestMissingRoleIsNoOutage(t *testing.T) {
	s := startSecureSite(t)
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
	want(t, "an account, which the role share needs", s.on("a", "user", "add", "anna", "--key", key), 0, "added")
	for role, commands := range map[string][]string{
		"client":  {"status", "status --wait-healthy --wait 1s", "fsck", "fsck --repair", "scrub", "compare", "node ls", "user ls"},
		"share":   {"status", "fsck", "node ls", "user ls", "user rm anna"},
		"monitor": {"fsck", "fsck --repair", "user ls"},
		"mount":   {"fsck", "fsck --repair", "user ls", "user rm anna"},
	} {
		s.login(role)
		for _, command := range commands {
			r := s.on(role, strings.Fields(command)...)
			if r.code != 1 || !regexp.MustCompile(`needs the role admin.*on a node\n$`).MatchString(r.errors) ||
				strings.Contains(r.out+r.errors, "leader") {
				t.Errorf("%s as %s: %+v", command, role, r)
			}
		}
	}
	if r := s.on("client", "doctor"); !regexp.MustCompile(`(?i)skip.*needs the role`).MatchString(r.out) {
		t.Errorf("doctor as client: %+v", r)
	}
}

func TestAdviceToLogInAgainWorks(t *testing.T) {
	s := startSecureSite(t)
	s.login("mount")
	follow := func(cause string) {
		t.Helper()
		refused := s.on("mount", "status")
		want(t, cause, refused, 1, cause)
		advice := regexp.MustCompile(`login( --\w+)*`).FindString(refused.errors)
		want(t, advice, s.on("mount", append(strings.Fields(advice), s.token("mount"))...), 0, "Logged in")
		want(t, "afterwards", s.on("mount", "ls", "/"), 0, "")
	}
	want(t, "revoke", s.on("a", "cert", "revoke", "mount@desk"), 0, "")
	follow("is revoked")
	must(t, s.credentials("mount").Replace(s.issuedAt("mount", time.Now().AddDate(-2, 0, 0))))
	if r := s.on("mount", "doctor"); !strings.Contains(r.out, "login --force") || strings.Count(r.out, "dfs login") > strings.Count(r.out, "dfs login --force") {
		t.Errorf("doctor: %+v", r)
	}
	follow("expired")
}

func TestFailedMountAdvisesAStatusThatWorks(t *testing.T) {
	machine.Need(t, machine.FUSE)
	s := startSecureSite(t)
	s.login("mount")
	s.login("client")
	s.node.Kill()
	dir := s.mountPoint("mnt")
	want(t, "a client", s.on("client", "mount", "-f", "--wait", "100ms", "none", dir), 3, "on a node: dfs status")
	var advised []string
	for _, source := range []string{"none", "none:/photos", s.addr + ":/photos"} {
		failed := s.on("mount", "mount", "-f", "--wait", "100ms", source, dir)
		command := regexp.MustCompile(`status[^)]*`).FindString(failed.errors)
		if !strings.Contains(command, s.addr) {
			t.Fatalf("the advice does not name the node: %+v", failed)
		}
		advised = append(advised, command)
	}
	s.startNode()
	want(t, "the start", s.on("a", "status", "--wait-healthy"), 0, "")
	for _, command := range advised {
		want(t, command, dfs(t, "", nil, strings.Fields(command)...), 0, "healthy")
	}
}
