package setup

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"dfs/admin"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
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
	from, to netip.Addr // to is invalid if the machine has no address
	port     string
	// certain is set if from is in the machine's own subnet, or if no route leads there. Otherwise from may as well be
	// a router that forwards the port.
	certain bool
}

// findMove reports whether advertised has an IP address that this machine lacks.
func findMove(ctx context.Context, advertised string, members []string) (move, bool) {
	host, port := parse.HostPort(advertised)
	old, err := netip.ParseAddr(host)
	if old = old.Unmap(); err != nil || !old.IsGlobalUnicast() {
		return move{}, false
	}
	isOld := func(addr net.Addr) bool { return strings.HasPrefix(addr.String(), old.String()+"/") }
	if addrs, err := net.InterfaceAddrs(); err != nil || slices.ContainsFunc(addrs, isOld) { // one query for all interfaces
		return move{}, false
	}
	own, _ := listOwnAddresses() // none after an error
	isRouted := sourceToward(ctx, []string{advertised}).IsValid()
	m := move{from: old, port: port, certain: own.beside(old).IsValid() || !isRouted}
	isSelf := func(member string) bool { return parse.SameAddress(member, advertised) }
	m.to = own.successorOf(ctx, old, slices.DeleteFunc(slices.Clone(members), isSelf))
	return m, ctx.Err() == nil // or no route was looked up
}

// successorOf returns the address to advertise in place of old. It takes a tunnel's only if the node's peers are in that
// tunnel, or if there is nothing better.
func (own ownAddresses) successorOf(ctx context.Context, old netip.Addr, peers []string) netip.Addr {
	if ip := own.beside(old); ip.IsValid() && (len(peers) > 0 || !own.isOffLAN(ip)) {
		return ip
	}
	const anywhere = "203.0.113.1:9" // only a default route leads there
	ip := sourceToward(ctx, peers)
	tunnelTakesAll := own.isOffLAN(ip) && ip == sourceToward(ctx, []string{anywhere})
	if !ip.IsGlobalUnicast() || tunnelTakesAll {
		ip, _ = MainAddress() // invalid without a network
	}
	return ip
}

// knownMembers returns nil for a plain node, and for a lone one, whose settings may still list its former address.
func knownMembers(c *config.Config) []string {
	if c == nil || c.IsLoneMember() {
		return nil
	}
	return c.Addresses()
}

// advice names the cause, and says how to record the move. c is nil for a plain node.
func (m move) advice(c *config.Config) string {
	switch {
	case !m.to.IsValid():
		return fmt.Sprintf("this machine no longer has the address %s of its node, nor any other: "+
			"connect it to the network, and run dfs status", m.from)
	case m.certain:
		return fmt.Sprintf("this machine no longer has the address %s of its node, and is now at %s; "+
			"give it that address back, or %s", m.from, m.to, m.steps(c))
	}
	return fmt.Sprintf("this machine does not have the address %s of its node, and is at %s; "+
		"unless a router forwards that address, %s", m.from, m.to, m.steps(c))
}

func (m move) steps(c *config.Config) string {
	switch {
	case c == nil:
		return "restart the node with the new one in --listen or --advertise, and run: dfs node move " +
			escape.ShellWord(net.JoinHostPort(m.to.String(), m.port))
	case len(m.edits(c)) == 0:
		return "restart the node with the new one in its flags, and run: dfs node move --config " + escape.ShellWord(c.Dir)
	}
	edit := "sed -Ei " + escape.ShellWord(strings.Join(m.edits(c), ";")) + " " + escape.ShellWord(c.File())
	if isService(c.Dir) {
		return "run as root: " + edit + " && systemctl restart dfs && dfs node move"
	}
	return "run: " + edit + "; then restart the node, and run: dfs node move --config " + escape.ShellWord(c.Dir)
}

// edits returns a sed command for each setting that has the old address.
func (m move) edits(c *config.Config) (edits []string) {
	for _, key := range []string{"listen", "advertise", "http"} {
		address, _ := parse.Address(c.ServerValue(key)) // "" has no host
		host, port := parse.HostPort(address)
		if ip, err := netip.ParseAddr(host); err != nil || ip.Unmap() != m.from {
			continue
		}
		value := net.JoinHostPort(m.to.String(), port)
		if m.to.Is6() { // YAML would read its brackets as a list
			value = `"` + value + `"`
		}
		edits = append(edits, fmt.Sprintf("s/%s: +[^ ,}]+/%[1]s: %s/", key, value))
	}
	return edits
}

// MoveAdvice says how to record a node's new address, or returns "" if the machine has the advertised one.
// c is nil for a plain node.
func MoveAdvice(ctx context.Context, advertised string, c *config.Config) string {
	if m, ok := findMove(ctx, advertised, knownMembers(c)); ok {
		return m.advice(c)
	}
	return ""
}

// AdviseMove corrects the next step of s if this machine's node is missing because its address has changed.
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
	switch m, ok := findMove(ctx, own, knownMembers(c)); {
	case !ok:
	case m.certain:
		s.Next = m.advice(c)
	default:
		s.Next += "; " + m.advice(c)
	}
}

// ExplainOutage puts the cause and the next step before the error of a command that got no reply, if the machine lacks
// the address of its node. err and c may be nil.
func ExplainOutage(ctx context.Context, err error, c *config.Config) error {
	gotNoReply := errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout)
	isMember := c != nil && c.IsNode() && !c.IsStorage()
	if !gotNoReply || !isMember {
		return err
	}
	own, _ := parse.Address(nodeOf(c).Address) // "" has not moved
	if advice := MoveAdvice(ctx, own, c); advice != "" {
		return fmt.Errorf("%s\n%w", advice, err)
	}
	return err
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
		if m, ok := findMove(ctx, advertised, members); ok && m.to.IsValid() && (m.certain || leaderless) {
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
