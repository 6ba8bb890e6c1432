package links

import (
	"testing"
	"time"

	"dfs/internal/testing/hop"
	"dfs/internal/testing/testcluster"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// The link lets no new connection pass, so the read succeeds only on those that the mount has kept.
func TestFarMountReadsThePoolAfterARestWithoutADial(t *testing.T) {
	tier.Long(t)
	const photoBytes, rest = 2 << 20, 35 * time.Second // longer than a near client's connections stay idle on either side
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Parity: 1, Mounts: 1})
	defer c.Network.Heal()
	m := c.Mounts[0]
	want := map[string]string{"photo": harness.WriteRandom(t, m.Path("photo"), "photo", 1, photoBytes)}
	c.WaitPooled(photoBytes)
	m.Unmount()

	far := hop.Shape{Delay: 10 * time.Millisecond}
	must(t, m.Host.SetLink(hop.Both(far)))
	m.Start()
	time.Sleep(rest)
	far.DropsSYN = true
	must(t, m.Host.SetLink(hop.Both(far)))
	harness.SameTree(t, "after the rest", want, harness.Hashes(t, m.Dir))
	c.CheckNoErrorLogged()
}
