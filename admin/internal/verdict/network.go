package verdict

import (
	"cmp"
	"slices"

	"dfs/internal/base/parse"
	"dfs/internal/net/linkcheck"
)

// The values of a network fault's Subject.
const (
	failsConnections  = "connections"
	failsLargePackets = "large_packets"
	failsEverything   = "everything"
)

// links is a list of probes' results.
type links []linkcheck.Link

func (list links) filter(match func(linkcheck.Link) bool) links {
	return slices.DeleteFunc(slices.Clone(list), func(l linkcheck.Link) bool { return !match(l) })
}

func (list links) from(id string) links {
	return list.filter(func(l linkcheck.Link) bool { return l.From == id })
}

func (list links) to(id string) links {
	return list.filter(func(l linkcheck.Link) bool { return l.To.Node == id })
}

func (list links) touching(id string) links { return append(list.from(id), list.to(id)...) }

func (list links) has(outcomes ...linkcheck.Outcome) bool {
	return slices.ContainsFunc(list, func(l linkcheck.Link) bool { return slices.Contains(outcomes, l.Outcome) })
}

// distinct returns the values of a field, sorted.
func (list links) distinct(field func(linkcheck.Link) string) (values []string) {
	for _, l := range list {
		values = append(values, field(l))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func (list links) sources() []string {
	return list.distinct(func(l linkcheck.Link) string { return l.From })
}

func (list links) targets() []string {
	return list.distinct(func(l linkcheck.Link) string { return l.To.Node })
}

// peersOf returns the other ends of the links that touch a machine.
func (list links) peersOf(id string) []string {
	return list.touching(id).distinct(func(l linkcheck.Link) string {
		if l.From == id {
			return l.To.Node
		}
		return l.From
	})
}

// trouble is some failing links with one likely cause.
type trouble struct {
	Warning
	links links
}

// isBetweenNodes reports whether the trouble affects more than the machine that asks.
func (t trouble) isBetweenNodes() bool {
	return len(t.links.from(linkcheck.ThisMachine)) < len(t.links)
}

// network judges the links. A link to a node that shows no sign of life is no trouble, because the node may be off.
type network struct {
	members  Nodes
	links    links
	troubles []trouble
}

func networkOf(f *Figures) network {
	n := network{members: f.Members, links: f.currentLinks()}
	var blocked, large, cut, unreached links
	for _, l := range n.links {
		reverse := n.links.from(l.To.Node).to(l.From)
		switch {
		case l.Outcome == linkcheck.LargePackets:
			large = append(large, l)
		case l.Outcome.FailsToConnect() && n.links.to(l.To.Node).has(linkcheck.Blocked):
			blocked = append(blocked, l)
		case l.Outcome != linkcheck.Silent || !n.shouldConnect(l):
		case reverse.has(linkcheck.Passes, linkcheck.LargePackets):
			blocked = append(blocked, l)
		case reverse.has(linkcheck.Silent):
			cut = append(cut, l)
		default:
			unreached = append(unreached, l)
		}
	}
	for _, id := range blocked.targets() {
		n.troubles = append(n.troubles, blockedTrouble(blocked.to(id), n.links.to(id).has(linkcheck.Passes)))
	}
	n.troubles = slices.Concat(n.troubles, byCommonEnd(large, largeTrouble), byCommonEnd(cut, cutTrouble))
	for _, id := range unreached.sources() {
		n.troubles = append(n.troubles, unreachedTrouble(unreached.from(id)))
	}
	return n
}

// currentLinks returns the links between the cluster's nodes at their recorded addresses, and those from this machine.
// A node that has moved or is lost has its own advice.
func (f *Figures) currentLinks() (current links) {
	peers := map[string]linkcheck.Peer{}
	for _, l := range f.Links {
		if l.To.Storage && f.Members.WithID(l.From) != nil {
			peers[parse.AddressKey(l.To.Address)] = l.To
		}
	}
	for _, m := range f.Members {
		if m.IsMember && m.State != StateMoved && m.State != StateLost {
			peers[parse.AddressKey(m.Address)] = linkcheck.Peer{Node: m.ID, Address: m.Address}
		}
	}
	isSource := map[string]bool{linkcheck.ThisMachine: true}
	for _, p := range peers {
		isSource[p.Node] = true
	}
	for _, l := range f.Links {
		if to, ok := peers[parse.AddressKey(l.To.Address)]; ok && isSource[l.From] {
			l.To = to
			current = append(current, l)
		}
	}
	slices.SortFunc(current, func(a, b linkcheck.Link) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To.Node, b.To.Node))
	})
	return current
}

// shouldConnect reports whether the link's target is known to run at its recorded address. A member that replies only
// at another one may have lost the recorded one. A storage node's word does not count, because it is not asked twice.
func (n network) shouldConnect(l linkcheck.Link) bool {
	if m := n.members.Replying().WithID(l.To.Node); m != nil && parse.SameAddress(m.ReachedAt, m.Address) {
		return true
	}
	fromMembers := n.links.filter(func(other linkcheck.Link) bool { return n.members.WithID(other.From) != nil })
	return fromMembers.to(l.To.Node).has(linkcheck.Passes, linkcheck.LargePackets)
}

// byCommonEnd blames the machine that fails with the most peers, and repeats that with the remaining links.
// If a-c and b-c fail, that gives one trouble, of c.
func byCommonEnd(failing links, describe func(id string, own links) trouble) (troubles []trouble) {
	for len(failing) > 0 {
		blamed := slices.MaxFunc(append(failing.sources(), failing.targets()...), func(a, b string) int {
			return len(failing.peersOf(a)) - len(failing.peersOf(b))
		})
		own := failing.touching(blamed)
		troubles = append(troubles, describe(blamed, own))
		failing = failing.filter(func(l linkcheck.Link) bool { return !slices.Contains(own, l) })
	}
	return troubles
}

// findings returns the troubles. One of this machine alone is only a warning, unless it hides the state of a member.
func (n network) findings() (faults, warnings []Warning) {
	for _, t := range n.troubles {
		isHidden := func(m Node) bool { return len(t.links.to(m.ID)) > 0 }
		if t.isBetweenNodes() || slices.ContainsFunc(n.members.In(StateSilent), isHidden) {
			faults = append(faults, t.Warning)
		} else {
			warnings = append(warnings, t.Warning)
		}
	}
	return faults, warnings
}

// explains reports whether a node runs and has a failing link. If it is silent, starting it is then the wrong advice.
func (n network) explains(id string) bool {
	return id != "" && slices.ContainsFunc(n.troubles, func(t trouble) bool {
		return len(t.links.touching(id)) > 0 && (t.isBetweenNodes() || n.members.WithID(id) != nil)
	})
}

// impairs reports whether a node is blamed for failing links to other nodes.
func (n network) impairs(node Node) bool {
	return slices.ContainsFunc(n.troubles, func(t trouble) bool { return t.Node == node.ID && t.isBetweenNodes() })
}

// HasLinkTrouble reports whether the links cause a fault or a warning.
func (f *Figures) HasLinkTrouble() bool { return len(networkOf(f).troubles) > 0 }

// Missing names the members that do not reply, and the nodes that do not report to the leader.
func (f *Figures) Missing() string {
	missing := f.Members.Absent()
	for _, n := range f.PoolNodes {
		if !n.Up {
			missing = append(missing, Node{ID: n.ID})
		}
	}
	return missing.Names()
}
