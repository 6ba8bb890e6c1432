package verdict

import (
	"strings"
	"testing"
	"time"

	"dfs/internal/net/linkcheck"
	"dfs/tests/support/expect"
)

// probed lists the links by outcome. "ac" is the link from a to c, and "c" that from this machine to c.
type probed map[linkcheck.Outcome]string

func (p probed) links() (list links) {
	for outcome, pairs := range p {
		for pair := range strings.FieldsSeq(pairs) {
			from, to := pair[:len(pair)-1], pair[len(pair)-1:]
			list = append(list, linkcheck.Link{From: from, To: linkcheck.Peer{Node: to, Address: to + ":1"},
				Outcome: outcome, Interface: "eth;" + from, MTU: 9000, PassingBytes: 1500})
		}
	}
	return list
}

var networkCases = map[string]struct {
	silent  string // the nodes that send no status
	links   probed
	summary string
}{
	"no result":    {links: probed{linkcheck.Unknown: "ac", "from a later release": "bc"}, summary: `^healthy`},
	"just started": {links: probed{linkcheck.Refused: "ac bc", linkcheck.Passes: "ca cb"}, summary: `^healthy`},
	"no member":    {links: probed{linkcheck.Blocked: "xa ax"}, summary: `^healthy`},
	"stopped": {silent: "c", links: probed{linkcheck.Refused: "ac bc c"},
		summary: `Next: start node c; if the address`},
	"off": {silent: "c", links: probed{linkcheck.Silent: "ac bc"},
		summary: `Next: start node c; nothing passes from nodes a and b to c:1, so if that machine is on`},
	"a follower's firewall": {silent: "c", links: probed{linkcheck.Blocked: "ac", linkcheck.Silent: "bc c"},
		summary: `^degraded: nodes a, b and this machine cannot open new connections to node c at c:1[^;]*; one more ` +
			`[^;]*ufw allow 1/tcp$`},
	"the leader's firewall": {silent: "a", links: probed{linkcheck.Blocked: "ba ca"},
		summary: `^down: .*new connections to node a .*Next: a firewall on node a`},
	"every box's firewall": {silent: "b c", links: probed{linkcheck.Blocked: "ab ac"},
		summary: `to node b .*to node c .*Next: a firewall on node b`},
	"the own firewall": {links: probed{linkcheck.Silent: "ac bc", linkcheck.Passes: "ca cb"},
		summary: `^degraded: .*; one more failure stops .*Next: a firewall on node c`},
	"a rule for one source": {links: probed{linkcheck.Silent: "ac", linkcheck.Passes: "ca bc"},
		summary: `allow connections from node a to TCP port 1 of node c`},
	"a switch port": {links: probed{linkcheck.LargePackets: "ac bc ca cb"},
		summary: `^degraded: large packets are lost between node c and nodes a and b[^;]*; one more [^;]*: ip link set 'eth;c' mtu 1500$`},
	"an older node's port": {links: probed{linkcheck.LargePackets: "ac bc"},
		summary: `node c, run: ip link set INTERFACE`},
	"the desktop's tunnel": {links: probed{linkcheck.LargePackets: "a b c"}, summary: `^healthy`},
	"one cut link": {links: probed{linkcheck.Silent: "bc cb"},
		summary: `^degraded: .*nothing passes between node b and node c`},
	"the desktop is cut off": {silent: "a c", links: probed{linkcheck.Silent: "a c", linkcheck.Passes: "ba bc"},
		summary: `^down: .*from this machine to node a at a:1 and node c at c:1, which others reach.*--via$`},
}

func TestNetwork(t *testing.T) {
	for name, c := range networkCases {
		t.Run(name, func(t *testing.T) {
			r := healthyReports("a", "b", "c")
			for id := range strings.FieldsSeq(c.silent) {
				delete(r, id+":1")
			}
			f := r.figures()
			f.Links = c.links.links()
			expect.Match(t, c.summary, Judge(f, time.Now()).Summary())
		})
	}
}

func TestChangedAddressIsNoFirewall(t *testing.T) {
	for _, advertised := range []string{"c:1", "c:2"} {
		r := healthyReports("a", "b", "c")
		r["c:2"] = r["c:1"]
		delete(r, "c:1")
		r["c:2"].Address, r["c:2"].Leader = advertised, ""
		f := r.figures()
		f.Links = probed{linkcheck.Silent: "ac bc c", linkcheck.Passes: "ca cb"}.links()
		expect.Match(t, "dfs node move", Judge(f, time.Now()).Next)
	}
}
