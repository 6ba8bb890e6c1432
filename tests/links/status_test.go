package links

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// shellOn runs a shell line in a host's network namespace.
func shellOn(t *testing.T, h *harness.Host, line string) {
	t.Helper()
	testcluster.RunProgram(t, "nsenter", "--net="+h.Namespace(), "sh", "-ec", line)
}

// enableFirewall does what "ufw enable" does: open connections stay, and new ones from other machines meet the action.
func enableFirewall(t *testing.T, h *harness.Host, action string) {
	t.Helper()
	shellOn(t, h, `nft 'flush ruleset; add table inet wall;
		add chain inet wall input { type filter hook input priority 0; };
		add rule inet wall input iifname != lo tcp flags & (syn | ack) == syn `+action+`'`)
}

// site is a cluster on hosts, with a desktop.
type site struct {
	*testcluster.Cluster
	desktop *harness.Host
}

func startSite(t *testing.T, opt testcluster.Options) site {
	machine.Need(t, machine.Program("nft"))
	opt.Hosts = true
	c := testcluster.Start(t, opt)
	return site{c, c.Network.Host("desktop")}
}

// dfsOn runs a command of this tree on a host, and returns both outputs.
func (s site) dfsOn(t *testing.T, h *harness.Host, args ...string) string {
	t.Helper()
	env := []string{"DFS_CONFIG=" + s.Config}
	stdout, stderr, _, err := h.Run(time.Minute, env, harness.Binary(t), args...)
	must(t, err)
	return stdout + stderr
}

// awaitStatus waits until the status on a host matches, and returns it.
func (s site) awaitStatus(t *testing.T, h *harness.Host, pattern string) (text string) {
	t.Helper()
	defer func() { t.Logf("the status on %s:\n%s", h.Name, text) }()
	harness.Eventually(t, time.Minute, "a status that matches "+pattern, func() bool {
		text = s.dfsOn(t, h, "status")
		return regexp.MustCompile(pattern).MatchString(text)
	})
	return text
}

// diagnose expects the same finding on each host, and returns the pattern's last group.
func (s site) diagnose(t *testing.T, pattern string, hosts ...*harness.Host) (advice string) {
	t.Helper()
	for _, h := range hosts {
		text := s.awaitStatus(t, h, pattern)
		expectNone(t, `start node|Next: start|node move`, text)
		if h != s.desktop {
			expectNone(t, "this machine", text)
		}
		groups := regexp.MustCompile(pattern).FindStringSubmatch(text)
		advice = groups[len(groups)-1]
	}
	return advice
}

func expectNone(t *testing.T, pattern, text string) {
	t.Helper()
	if found := regexp.MustCompile(pattern).FindString(text); found != "" {
		t.Errorf("%q does not belong into:\n%s", found, text)
	}
}

const (
	isHealthy     = `\nhealthy: `
	blamesNetwork = `firewall|MTU|nothing passes`
)

func (s site) awaitHealthy(t *testing.T) {
	t.Helper()
	expectNone(t, blamesNetwork, s.awaitStatus(t, s.desktop, isHealthy))
}

func TestStatusNamesAFirewall(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{})
	storage := s.AddStorage("s", s.NewDisk(256<<20))
	leader, followers := s.WaitLeader(), s.Followers()
	for _, c := range []struct {
		name, action string
		node         *harness.Node
		askedOn      []*harness.Host
	}{
		{"follower", "drop", followers[0], []*harness.Host{followers[0].Host, followers[1].Host, s.desktop}},
		{"rejecting", "reject", followers[0], []*harness.Host{s.desktop}},
		{"storage node", "reject with icmpx admin-prohibited", storage, []*harness.Host{s.desktop}},
		{"leader", "drop", leader, []*harness.Host{s.desktop, leader.Host}},
	} {
		t.Run(c.name, func(t *testing.T) {
			enableFirewall(t, c.node.Host, c.action)
			if c.node == leader {
				s.WaitLeader() // another one, which the commands can reach
			}
			cause := fmt.Sprintf("cannot open new connections to node %s at %s", c.node.ID, c.node.Address)
			port := s.diagnose(t, `Next: a firewall on node `+c.node.ID+` .*ufw allow (\d+)/tcp`, c.askedOn...)
			expect.Match(t, `problem .*`+cause, s.dfsOn(t, s.desktop, "doctor"))
			shellOn(t, c.node.Host, "nft insert rule inet wall input tcp dport "+port+" accept")
			s.awaitHealthy(t)
		})
	}
}

// After a boot, the only open connections are those that the node has opened itself.
func TestStatusNamesAFirewallAfterABoot(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{NoPool: true})
	n := s.Followers()[0]
	enableFirewall(t, n.Host, "drop")
	n.Restart()
	s.diagnose(t, "Next: a firewall on node "+n.ID, s.desktop, n.Host)
}

func TestStatusNamesAWrongMTU(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{})
	storage := s.AddStorage("s", s.NewDisk(256<<20))
	// SetLink would pin the MTU in the routes, where the advised command cannot change it.
	setPort := func(h *harness.Host, mtu, packetMax int) {
		link := hop.Both(hop.Shape{PacketMax: packetMax})
		link.MTU = mtu
		must(t, h.SetLink(link))
		shellOn(t, h, "ip route flush dev dfs0; ip route add 10.77.0.0/24 dev dfs0")
		shellOn(t, h, fmt.Sprint("ip link set dfs0 mtu ", mtu))
	}
	setPort(s.desktop, 1500, 0)
	for _, n := range slices.Concat(s.Nodes, s.Storage) {
		setPort(n.Host, 9000, 0)
	}
	leader, followers := s.WaitLeader(), s.Followers()
	for _, n := range []*harness.Node{followers[0], storage, leader} {
		setPort(n.Host, 9000, 1500)
		pattern := fmt.Sprintf(`large packets are lost between node %s and nodes .*: `+
			`1500 bytes pass, but the MTU is 9000.*Next: .*on node %[1]s, run: (ip link set dfs0 .*)`, n.ID)
		shellOn(t, n.Host, s.diagnose(t, pattern, n.Host, followers[1].Host, s.desktop))
		s.awaitHealthy(t)
		s.Do(t, "snapshot", "create", "after-"+n.ID)
		setPort(n.Host, 9000, 0)
	}

	setPort(s.desktop, 1500, 1420)
	pattern := `warning: large packets are lost between this machine and .*run: (ip link set dfs0 mtu 1400)` + isHealthy
	shellOn(t, s.desktop, s.diagnose(t, pattern, s.desktop))
	s.awaitHealthy(t)
}

func TestDoctorNamesTheSizeInANarrowTunnel(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{NoPool: true})
	tunnel := hop.Both(hop.Shape{PacketMax: 1232})
	tunnel.MTU = 1280
	must(t, s.desktop.SetLink(tunnel))
	const finding = "1200 bytes pass, but the MTU is 1280"
	s.diagnose(t, finding+".*IPv6.*mtu 1200", s.desktop)
	harness.Eventually(t, time.Minute, "the same finding by doctor", func() bool {
		return strings.Contains(s.dfsOn(t, s.desktop, "doctor"), finding)
	})
}

func TestStatusTellsACutFromAStop(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{})
	leader, followers := s.WaitLeader(), s.Followers()
	n := followers[0]

	s.Cut(n.Host, s.desktop)
	s.diagnose(t, "nothing passes from this machine to node "+n.ID+" at "+n.Address+", which others reach", s.desktop)
	s.Network.Heal()

	s.Network.Cut([]*harness.Host{n.Host}, []*harness.Host{leader.Host, followers[1].Host})
	s.diagnose(t, "nothing passes between node "+n.ID+" and nodes . and ., although they run", s.desktop)
	s.awaitStatus(t, n.Host, "nothing passes from node "+n.ID+" to .*"+leader.Address+".*if those machines are on")
	s.Network.Heal()
	s.awaitHealthy(t)

	// The nodes' latest probes have just passed, and their connections have just worked.
	must(t, n.Host.SetLink(hop.Both(hop.Shape{Loss: 1})))
	n.Kill()
	expect.Match(t, "Next: start node "+n.ID+"; nothing passes .* if that machine is on",
		s.dfsOn(t, s.desktop, "status"))
	s.Network.Heal()
	expectNone(t, blamesNetwork, s.awaitStatus(t, s.desktop, "Next: start node "+n.ID+` \(if it is lost`))
}

func TestStatusBlamesNoSlowOrLossyLink(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{})
	box := s.Followers()[0].Host
	for _, shape := range []hop.Shape{
		{BitsPerSecond: 256_000}, {BitsPerSecond: 64_000}, {Loss: 0.15}, {Delay: 300 * time.Millisecond, Loss: 0.02},
	} {
		for _, h := range []*harness.Host{box, s.desktop} {
			must(t, h.SetLink(hop.Both(shape)))
			expectNone(t, blamesNetwork, s.dfsOn(t, s.desktop, "status"))
			s.Network.Heal()
		}
	}
}
