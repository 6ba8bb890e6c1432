package accounts

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestLinksWorkDuringAnUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Release: harness.Release09, NoPool: true, Accounts: []string{"anna"}})
	c.UseBinary(harness.Binary(t))
	anna := newWeb(t, c.Share(t), harness.User{Name: "anna", Password: testcluster.Password})
	anna.want(t, 201, "PUT /anna/a", "first")
	link := anna.makeLink(t, "/anna/a")
	anna.want(t, 201, "MOVE /anna/a?track", "", "Destination: /anna/b")
	for _, n := range c.Nodes {
		n.Restart()
		c.WaitReady()
		equal(t, anna.want(t, 200, "GET "+link, "").body, "first")
	}
}
