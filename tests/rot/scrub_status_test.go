package rot

import (
	"testing"

	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestStatusShowsTheLastScrubAfterARestart(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true})
	lastScrub := "last full scrub of the store: " + c.Nodes[0].ID
	c.Says(t, lastScrub+" none yet", "status", "--wait-healthy", c.Addresses())
	c.Run("scrub", c.Addresses())
	c.Nodes[0].Restart()
	c.Says(t, lastScrub+` \d{4}-\d\d-\d\d`, "status", "--wait-healthy", c.Addresses())
}
