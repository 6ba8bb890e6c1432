package setup

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"dfs/admin"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/client/config"
)

// A node never records a new address by itself. A clone of its machine looks the same, and would take the member's
// place with an outdated log and vote.

// addressPoll is how often a node checks that its machine has the address that it advertises.
const addressPoll = 5 * time.Second

// move is the change of address that a machine seems to have had.
type move struct {
	from, to string
	// sameSubnet is typical of DHCP. Without it, from may as well be a router that forwards the port.
	sameSubnet bool
}

// findMove reports whether advertised has an IP address that this machine lacks, while it has another one.
func findMove(ctx context.Context, advertised string, members []string) (move, bool) {
	host, port := parse.HostPort(advertised)
	old, err := netip.ParseAddr(host)
	if old = old.Unmap(); err != nil || !old.IsGlobalUnicast() {
		return move{}, false
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return move{}, false
	}
	var now netip.Addr
	for _, addr := range addrs {
		switch own, err := netip.ParsePrefix(addr.String()); {
		case err != nil:
		case own.Addr() == old:
			return move{}, false
		case own.Contains(old) && !now.IsValid():
			now = own.Addr()
		}
	}
	m := move{from: advertised, sameSubnet: now.IsValid()}
	if !m.sameSubnet {
		now = sourceToward(ctx, members)
	}
	m.to = net.JoinHostPort(now.String(), port)
	return m, now.IsGlobalUnicast()
}

// advice says how to record the move. c is nil for a plain node.
func (m move) advice(c *config.Config) string {
	text := fmt.Sprintf("the node advertises %s, but this machine is at %s; if its address has changed, ", m.from, m.to)
	if c == nil {
		return text + "restart the node with the new one in --listen or --advertise, and run: dfs node move " + m.to
	}
	from, _ := parse.HostPort(m.from)
	to, _ := parse.HostPort(m.to)
	if isService(c.Dir) && net.ParseIP(from).To4() != nil && net.ParseIP(to).To4() != nil {
		return text + fmt.Sprintf("run as root: sed -Ei '/listen:|advertise:/s/%s/%s/' %s && systemctl restart dfs && dfs node move",
			from, to, c.File())
	}
	return text + fmt.Sprintf("put the new one into %s, restart the node, and run: dfs node move --config %s", c.File(), escape.ShellWord(c.Dir))
}

// MoveAdvice says how to record a node's new address, or returns "" if the machine has the advertised one.
// c is nil for a plain node.
func MoveAdvice(ctx context.Context, advertised string, c *config.Config) string {
	members := []string{advertised}
	if c != nil {
		members = c.Addresses()
	}
	if m, ok := findMove(ctx, advertised, members); ok {
		return m.advice(c)
	}
	return ""
}

// AdviseMove replaces the next step of s if this machine's node is missing because its address has changed.
// c may be nil.
func AdviseMove(ctx context.Context, s *admin.Status, c *config.Config) {
	if c == nil || !c.IsNode() {
		return
	}
	own, _ := parse.Address(nodeOf(c).Address) // "" matches no node
	missing := func(n admin.Node) bool { return n.Details == nil && parse.SameAddress(n.Address, own) }
	if !slices.ContainsFunc(s.Nodes, missing) {
		return
	}
	if m, ok := findMove(ctx, own, c.Addresses()); ok && m.sameSubnet {
		s.Next = m.advice(c)
	}
}

// WatchAddress logs the next step when the machine of a running node gets another address. It returns when ctx ends.
func WatchAddress(ctx context.Context, replica *raftstore.Node, advertised string, c *config.Config, log *slog.Logger) {
	for last, logged := "", ""; retry.Sleep(ctx, addressPoll) == nil; {
		var members []string
		advice, leaderless := "", replica.Leadership().Leader == ""
		for _, m := range replica.Members() {
			members = append(members, m.Address)
			if m.Self && leaderless && !parse.SameAddress(m.Address, advertised) {
				advice = fmt.Sprintf("the cluster knows this node at %s; run here: dfs node move %s", m.Address, advertised)
			}
		}
		if m, ok := findMove(ctx, advertised, members); ok && (m.sameSubnet || leaderless) {
			advice = m.advice(c)
		}
		if advice == last && advice != logged { // two polls outlast an election, or a dfs node move that is under way
			if logged = advice; advice != "" {
				log.Warn("this node seems to have a new address", "next", advice)
			}
		}
		last = advice
	}
}
