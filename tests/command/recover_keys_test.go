package command

import (
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/token"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// Node a is off while b and c revoke a machine. Then b and c are lost.
func TestRecoverWarnsOfMissedRevocations(t *testing.T) {
	tier.Long(t)
	s := startSecureSite(t)
	var lost []*harness.Process
	for _, id := range []string{"b", "c"} {
		want(t, "join", s.on(id, "join", "--id", id, "--data", s.path(id+"-data"), "--listen", harness.FreeAddress(t),
			"--no-start", s.token("node")), 0, "")
		node := harness.StartProcess(t, s.path(id+".log"), harness.Binary(t), "server", "--config", s.path(id))
		t.Cleanup(node.Kill)
		lost = append(lost, node)
	}
	harness.Eventually(t, time.Minute, "three voters", func() bool {
		return strings.Count(s.on("b", "node", "ls").out, " yes ") == 3
	})
	unused, err := token.Parse(s.token("admin"))
	must(t, err)
	s.login("mount")
	harness.Eventually(t, time.Minute, "a stores the key", func() bool {
		return strings.Contains(s.read("a/credentials/roster.json"), "mount@desk")
	})
	s.node.Kill()
	want(t, "revoke", s.on("b", "cert", "revoke", "mount@desk"), 0, "")
	for _, node := range lost {
		node.Kill()
	}

	if r := s.on("b", "node", "recover", "--data", s.path("data")); !strings.Contains(r.out, "dfs cert ls") ||
		strings.Contains(r.out, "admin@") {
		t.Errorf("with another node's configuration: %+v", r)
	}
	recovered := s.on("a", "node", "recover", "--yes")
	for _, text := range []string{"revocation", "mount@desk", "admin@a", unused.Secret.ID(), "dfs cert revoke NAME"} {
		want(t, "recover", recovered, 0, text)
	}
	s.startNode()
	valid := s.on("a", "cert", "ls")
	want(t, "cert ls", valid, 0, "mount@desk")
	if both := recovered.out + valid.out; strings.Contains(both, "admin@b") {
		t.Errorf("a lost node's key is listed:\n%s", both)
	}
	want(t, "revoke", s.on("a", "cert", "revoke", "mount@desk"), 0, "")
	want(t, "the revoked machine", s.on("mount", "ls", "/"), 1, "is revoked")
}
