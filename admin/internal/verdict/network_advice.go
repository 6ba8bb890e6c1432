package verdict

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/net/linkcheck"
)

// machines words a list of ids, as in "nodes a, b and this machine".
func machines(ids ...string) string {
	names := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == linkcheck.ThisMachine })
	if len(names) == 1 {
		names[0] = "node " + names[0]
	} else if len(names) > 1 {
		names[0] = "nodes " + names[0]
	}
	if len(names) < len(ids) {
		names = append(names, "this machine")
	}
	return enumerate(names)
}

// enumerate returns "a, b and c".
func enumerate(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

func (list links) ports() string {
	return enumerate(list.distinct(func(l linkcheck.Link) string {
		_, port, _ := net.SplitHostPort(l.To.Address) // the address has been dialled
		return escape.ShellWord(port)
	}))
}

func (list links) trouble(node, subject, cause, next string) trouble {
	return trouble{Warning{Kind: FaultNetwork, Node: node, Subject: subject, Cause: cause, Next: next}, list}
}

// blockedTrouble describes the links to one node on which only new connections fail.
func blockedTrouble(failing links, othersConnect bool) trouble {
	to, sources, port := failing[0].To, machines(failing.sources()...), failing.ports()
	cause := fmt.Sprintf("%s cannot open new connections to node %s at %s, although other traffic passes",
		sources, to.Node, to.Address)
	next := fmt.Sprintf("a firewall on node %s is the likely cause: open TCP port %s there, for example with: "+
		"ufw allow %s/tcp", to.Node, port, port)
	if othersConnect {
		next = fmt.Sprintf("a firewall is the likely cause: allow connections from %s to TCP port %s of node %s, "+
			"at both ends and on any router between them", sources, port, to.Node)
	}
	return failing.trouble(to.Node, failsConnections, cause, next)
}

// largeTrouble describes the links of one machine that lose large packets. A lower MTU at one end is enough, because
// each end of a TCP connection announces its own.
func largeTrouble(id string, failing links) trouble {
	device, mtu := "INTERFACE", failing[0].MTU
	if own := failing.from(id); len(own) > 0 {
		device, mtu = escape.ShellWord(own[0].Interface), own[0].MTU
	}
	passing := mtu
	for _, l := range failing {
		passing = min(passing, l.PassingBytes)
	}
	cause := fmt.Sprintf("large packets are lost between %s and %s: %d bytes pass, but the MTU is %d",
		machines(id), machines(failing.peersOf(id)...), passing, mtu)
	const leastMTUOfIPv6 = 1280
	where := machines(id)
	if passing < leastMTUOfIPv6 {
		where += ", if that interface needs no IPv6"
	}
	next := fmt.Sprintf("a switch port or a tunnel with a smaller MTU is the likely cause: raise that to %d, "+
		"or on %s, run: ip link set %s mtu %d", mtu, where, device, passing)
	return failing.trouble(id, failsLargePackets, cause, next)
}

// cutTrouble describes the links of one node that are silent in both directions.
func cutTrouble(id string, failing links) trouble {
	cause := fmt.Sprintf("nothing passes between %s and %s, although they run",
		machines(id), machines(failing.peersOf(id)...))
	return failing.trouble(id, failsEverything, cause, failing.pathRemedy())
}

// unreachedTrouble describes the silent links from one machine whose other direction is unknown.
func unreachedTrouble(failing links) trouble {
	from := failing[0].From
	targets := failing.distinct(func(l linkcheck.Link) string { return "node " + l.To.Node + " at " + l.To.Address })
	cause := fmt.Sprintf("nothing passes from %s to %s, which others reach", machines(from), enumerate(targets))
	next := failing.pathRemedy()
	if from == linkcheck.ThisMachine {
		next += "; a machine outside the nodes' network can mount with --via"
	}
	return failing.trouble(from, failsEverything, cause, next)
}

func (list links) pathRemedy() string {
	return "check the cables, switches and routes between them, and that no firewall blocks TCP port " + list.ports()
}

// ifRunning continues the advice to start some nodes. A machine that is off cannot be told from one that is cut off
// from all others. The result is empty for a machine which replies that its node is stopped.
func ifRunning(all links, nodes ...Node) string {
	var silent links
	for _, n := range nodes {
		probes := all.filter(func(l linkcheck.Link) bool { return parse.SameAddress(l.To.Address, n.Address) })
		if !probes.has(linkcheck.Refused) {
			silent = append(silent, probes...)
		}
	}
	silent = silent.filter(func(l linkcheck.Link) bool { return l.Outcome == linkcheck.Silent })
	if len(silent) == 0 {
		return ""
	}
	addresses := silent.distinct(func(l linkcheck.Link) string { return l.To.Address })
	condition := "that machine is on"
	if len(addresses) > 1 {
		condition = "those machines are on"
	}
	return fmt.Sprintf("; nothing passes from %s to %s, so if %s, %s",
		machines(silent.sources()...), enumerate(addresses), condition, silent.pathRemedy())
}
