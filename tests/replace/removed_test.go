package replace

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// A node that was removed says so, whether it ran then or comes back later; it cannot disturb the others, and can be added again.
func TestRemovedNode(t *testing.T) {
	tier.Long(t)
	onBothKinds(t, testRemovedNode)
}

func testRemovedNode(t *testing.T, tls bool) {
	c := harness.Start(t, harness.Options{TLS: tls})
	for _, id := range []string{"d", "e"} {
		addVoter(c, id)
	}
	const removed, inDoubt = "this node was removed from its cluster", "is it still a member? (dfs node ls)"
	said := func(n *harness.Node, what string) int {
		b, _ := os.ReadFile(n.Log)
		return strings.Count(string(b), what)
	}
	followers := c.Followers()
	running, stopped := followers[0], followers[1]
	stopped.Kill()
	c.Run("node", "remove", "--cluster", c.Addresses(), stopped.ID)
	stopped.Start()
	for try := 1; ; try++ { // raft does not tell a node to which it is sending just then
		c.Run("node", "remove", "--cluster", c.Addresses(), running.ID)
		harness.Eventually(t, patience, "a word of the node that runs", func() bool { return said(running, removed)+said(running, inDoubt) >= try })
		if said(running, removed) > 0 {
			break
		}
		if try == 4 {
			t.Fatal("a node that runs is never told of its removal")
		}
		addAgain(t, c, running)
	}
	harness.Eventually(t, patience, "a word of the node that was away", func() bool { return said(stopped, inDoubt)+said(stopped, removed) > 0 })
	if list := c.Run("node", "ls", "--cluster", c.Addresses()); strings.Contains(list, stopped.Address) || strings.Contains(list, running.Address) {
		t.Errorf("a removed node is listed:\n%s", list)
	}
	c.Forget(stopped)
	addAgain(t, c, running)
	c.WaitApplied()
	c.Run("compare", c.Addresses())
}

// addAgain brings back a removed node. With TLS, the removal revokes its certificate, so the node must join anew.
func addAgain(t *testing.T, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	if c.Config == "" {
		c.Run("node", "add", "--cluster", c.Addresses(), n.ID, n.Address)
		return
	}
	waitRevoked(t, n)
	operator{c, t}.expect(3, "is revoked.*dfs join", "node add -c "+c.Addresses()+" "+n.ID+" "+n.Address)
	loseDisk(t, n)
	n.Join("--force")
	n.Start()
	c.WaitVoter(n)
}
