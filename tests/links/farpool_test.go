package links

import (
	"regexp"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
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

func TestNodesPaceAFarRead(t *testing.T) {
	tier.Long(t)
	const filmBytes = 4 << 20
	limitedRate := regexp.MustCompile(`pacing_rate \S+/`)
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Parity: 1, Mounts: 1})
	defer c.Network.Heal()
	m := c.Mounts[0]
	want := map[string]string{"film": harness.WriteRandom(t, m.Path("film"), "film", 1, filmBytes)}
	c.WaitPooled(filmBytes)
	m.Unmount()

	must(t, m.Host.SetLink(hop.Both(hop.Shape{Delay: 10 * time.Millisecond})))
	m.Start()
	harness.SameTree(t, "from afar", want, harness.Hashes(t, m.Dir))
	var sockets string
	for _, n := range c.Nodes {
		out, _, _, err := n.Host.Run(time.Minute, nil, "ss", "-Hti", "dst", m.Host.Address)
		must(t, err)
		sockets += out
	}
	if !limitedRate.MatchString(sockets) {
		t.Errorf("no socket is paced:\n%s", sockets)
	}
}
