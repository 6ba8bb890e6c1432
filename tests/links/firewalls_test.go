package links

import (
	"os"
	"strconv"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// The mounts make their first writes when they can open no further connection.
func TestRunningMountsWriteBehindAFirewall(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Mounts: 4, MountFlags: []string{"--quorum-wait", "20s"}})
	defer c.Network.Heal()
	must(t, os.Chmod(c.Mounts[0].Dir, 0o777))
	want := map[string]string{}
	for i, m := range append(c.Mounts[1:], c.Mount("--via", c.Addresses())) {
		must(t, m.Host.SetLink(hop.Link{Up: hop.Shape{DropsSYN: true}}))
		name := strconv.Itoa(i)
		want[name] = harness.WriteRandom(t, m.Path(name), name, 1, 48<<10)
	}
	harness.SameTree(t, "the files", want, harness.Hashes(t, c.Mounts[0].Dir))
}
