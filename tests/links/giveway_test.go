package links

import (
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// The leader's link half works. Without an operator, a mount must write again and a new machine must mount.
func TestLeaderGivesWay(t *testing.T) {
	tier.Long(t)
	const mtu = 9000
	narrow := hop.Shape{PacketMax: 1500}
	for name, fault := range map[string]struct {
		link  hop.Link
		cause string
	}{
		"MTU":      {hop.Link{MTU: mtu, Up: narrow, Down: narrow}, "large packets"},
		"firewall": {hop.Link{MTU: mtu, Down: hop.Shape{DropsSYN: true}}, "new connections"},
	} {
		t.Run(name, func(t *testing.T) {
			c := testcluster.Start(t, testcluster.Options{Hosts: true, Mounts: 2})
			defer c.Network.Heal()
			writer, fresh := c.Mounts[0], c.Mounts[1]
			fresh.Unmount()
			for _, n := range c.Nodes {
				must(t, n.Host.SetLink(hop.Link{MTU: mtu}))
			}
			want := map[string]string{}
			save := func(m *harness.Mount, name string, size int64) {
				want[name] = harness.WriteRandom(t, m.Path(name), name, 1, size)
				m.Sync()
			}
			save(writer, "before", 2<<20)
			c.CheckNoErrorLogged()
			old := c.WaitLeader()

			must(t, old.Host.SetLink(fault.link))
			began := time.Now()
			reached := func(step string) { t.Logf("%s after %.1f s", step, time.Since(began).Seconds()) }
			save(writer, "note", 30<<10)
			reached("a small file is synced")
			harness.Eventually(t, time.Minute, "another leader", func() bool { return c.WaitLeader() != old })
			reached("status shows another leader")
			fresh.Start()
			save(fresh, "fresh", 30<<10)
			reached("a new machine has mounted and synced")
			save(writer, "film", 4<<20)
			reached("a large file is synced")
			harness.SameTree(t, "on the new machine", want, harness.Hashes(t, fresh.Dir))
			reached("the new machine has read everything")

			expect.Contains(t, expect.ReadFile(t, old.Log), "gives way to another leader: "+fault.cause)
			c.Do(t, "node", "stepdown")
			if c.WaitLeader() == old {
				t.Error("the faulty node leads again")
			}
			c.Network.Heal()
			c.WaitReady()
		})
	}
}

// No other leader would do better, and the open connections still serve a mount.
func TestLeaderStaysBehindFirewallsOnAllBoxes(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Hosts: true, NoPool: true, Mounts: 1})
	defer c.Network.Heal()
	m := c.Mounts[0]
	harness.WriteRandom(t, m.Path("before"), "before", 1, 30<<10)
	reigns := countInNodeLogs(t, c, "this node leads")
	for _, n := range c.Nodes {
		must(t, n.Host.SetLink(hop.Link{Down: hop.Shape{DropsSYN: true}}))
	}
	time.Sleep(20 * time.Second) // a leader would have given way by now
	harness.WriteRandom(t, m.Path("after"), "after", 1, 30<<10)
	if countInNodeLogs(t, c, "this node leads") != reigns {
		t.Error("the leader has changed")
	}
}
