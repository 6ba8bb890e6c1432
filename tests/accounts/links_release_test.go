package accounts

import (
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestNoLinkIsMadeDuringAnUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Release: harness.Release08, NoPool: true, Accounts: []string{"anna"}})
	c.UseBinary(harness.Binary(t))
	anna := newWeb(t, c.Share(t), harness.User{Name: "anna", Password: testcluster.Password})
	anna.want(t, 201, "PUT /anna/a", "first")
	anna.want(t, 201, "MOVE /anna/a?track", "", "Destination: /anna/b")
	c.Refuses(t, "runs dfs 0.8", "link", "ls")
	for _, n := range c.Nodes {
		has(t, anna.want(t, 409, "POST /anna/b?link", "").body, "runs dfs 0.8")
		n.Restart()
		c.WaitReady()
	}
	harness.Eventually(t, patience, "the end of the old nodes' sessions, which last until their leases expire", func() bool {
		return !strings.Contains(anna.do(t, "POST /anna/b?link", "").body, "runs dfs 0.8")
	})
	equal(t, anna.want(t, 200, "GET "+anna.makeLink(t, "/anna/b"), "").body, "first")
}
