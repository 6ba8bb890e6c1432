package command

import (
	"testing"

	"dfs/internal/testing/testcluster"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

func TestUpgradeStatusShowsOldThinMount(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Nodes: 1})
	c.UseBinary(harness.ReleaseBinary(t))
	c.Mount("--via") // the harness adds the addresses
	typist{t, "", c.Addresses()}.run("", "upgrade status", 0, `(?s)\nthin +thin client at .*or older.*versions above differ`)
}

func TestUpgradeStatusCountsMountsOfOldLeader(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Plain: true, NoPool: true, Release: harness.Release01, Mounts: 1})
	typist{t, "", c.Addresses()}.run("", "upgrade status", 0, `sessions not shown: 1\.`)
}
