package verdict

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// urgency orders the states by which to repair first.
var urgency = []State{StateClone, StateMoved, StateLost, StateFailed, StateLocked, StateSilent, StateDetached,
	StateBehind, StateUp}

// memberFaults lists the members that need attention and their clones, the most urgent first.
func memberFaults(f *Figures) (faults []Warning) {
	troubled := f.Members.Filter(func(n Node) bool { return n.State != StateUp || !n.Voter })
	troubled = append(troubled, f.Others.In(StateClone)...)
	slices.SortStableFunc(troubled, func(a, b Node) int {
		return slices.Index(urgency, a.State) - slices.Index(urgency, b.State)
	})
	network := networkOf(f)
	for _, n := range troubled {
		if n.State == StateSilent && network.explains(n.ID) {
			continue
		}
		fault := Warning{Kind: FaultNode, Node: n.ID, Cause: n.Trouble(), Next: n.remedy(f)}
		if n.State == StateLocked { // news, even if the member was reported as silent
			fault.Subject = string(StateLocked)
		}
		faults = append(faults, fault)
	}
	return faults
}

// spareVoters is the number of working voters beyond a majority. A voter that has moved may work, too.
// One with failing links is no spare, but may still be a part of the majority.
func spareVoters(f *Figures) int {
	working := f.Members.Voters().Replying().Filter(func(n Node) bool { return stateOf(n.Details, f.Leader) == StateUp })
	spare := len(working) - f.Members.Majority()
	if spare <= 0 {
		return spare
	}
	return max(0, spare-len(working.Filter(networkOf(f).impairs)))
}

// Trouble says what is wrong with a node that needs attention.
func (n Node) Trouble() string {
	switch n.State {
	case StateClone:
		return fmt.Sprintf("a second process runs as node %s, at %s, on a copy of its data directory", n.ID, n.Address)
	case StateMoved:
		return fmt.Sprintf("node %s has moved from %s to %s", n.ID, n.Address, n.MovedTo)
	case StateLost:
		return fmt.Sprintf("node %s is lost: a node with another data directory has its address", n.ID)
	case StateFailed:
		return fmt.Sprintf("node %s has failed: %s", n.ID, escape.FirstLine(n.Details.Failure))
	case StateLocked:
		return n.name() + " is locked"
	case StateSilent:
		return fmt.Sprintf("node %s does not answer", n.ID)
	case StateDetached:
		return fmt.Sprintf("node %s does not hear from the leader", n.ID)
	case StateBehind:
		return fmt.Sprintf("node %s is catching up", n.ID)
	default:
		return fmt.Sprintf("node %s does not vote yet", n.ID)
	}
}

// remedy is the next step for a node that needs attention.
func (n Node) remedy(f *Figures) string {
	dfs := f.Commands
	switch {
	case n.State == StateClone:
		return "stop the process that runs on the copy"
	case n.State == StateMoved:
		return dfs.Move()
	case n.State == StateLost:
		heir := f.Others.Find(func(o Node) bool { return parse.SameAddress(o.Address, n.Address) })
		if heir == nil { // listed under another of its addresses
			heir = &Node{ID: "NEW"}
		}
		return dfs.memberLine("node replace", n.ID, heir.ID, n.Address)
	case n.State == StateFailed:
		return fmt.Sprintf("start node %s; %s", n.ID, n.replaceRemedy(dfs))
	case n.State == StateLocked:
		return n.unlockRemedy()
	case n.State == StateSilent:
		return fmt.Sprintf("start node %s%s; %s; %s", n.ID, ifRunning(f.Links, n), n.moveRemedy(), n.replaceRemedy(dfs))
	case n.HasStaleAddress():
		return n.AdvertiseRemedy(dfs)
	case !n.Voter:
		return dfs.memberLine("node add", n.ID, n.Address)
	case n.State == StateDetached:
		return dfs.waitHealthy() + "; if this lasts, check that the leader reaches " + n.Address
	}
	return dfs.waitHealthy()
}

// firstStep returns the remedy of a silent member without the rarer cases, and "" for any other fault.
func firstStep(f *Figures, fault Warning) string {
	n := f.Members.In(StateSilent).WithID(fault.Node)
	if fault.Kind != FaultNode || n == nil {
		return ""
	}
	return "start node " + n.ID + ifRunning(f.Links, *n) + " (if it is lost, see dfs help recover)"
}

func (n Node) moveRemedy() string {
	return "if the address of " + n.ID + " has changed, correct its advertise setting, restart it, and run dfs node move there"
}

func (n Node) replaceRemedy(dfs Commands) string {
	if dfs.TLS {
		return "if its disk is lost, run dfs join --replace there, with a token if it was reinstalled"
	}
	return "if its disk is lost, start an empty node with dfs server --join and then: " +
		dfs.memberLine("node replace", n.ID, "NEW", "ADDRESS")
}

// HasStaleAddress reports whether n advertises an address at which neither the leader nor this client reaches it.
func (n Node) HasStaleAddress() bool {
	return n.State == StateDetached && n.Lag != nil && !parse.SameAddress(n.ReachedAt, n.Address)
}

// AdvertiseRemedy is the next step for a node that HasStaleAddress.
func (n Node) AdvertiseRemedy(dfs Commands) string {
	return fmt.Sprintf("if node %s has moved to %s, put that into its advertise setting, restart it, and run %s there",
		n.ID, n.ReachedAt, dfs.Line("node move"))
}

// whyDown explains a cluster without a leader.
func whyDown(f *Figures) (cause, next string) {
	const needsMajority = "a majority must run for the file system to work"
	replying, voters, dfs := f.Members.Replying(), f.Members.Voters(), f.Commands
	var moves []string
	for _, n := range f.Members.In(StateMoved) {
		moves = append(moves, n.Trouble())
	}
	absent := voters.Absent()
	quorum := len(voters.Replying()) >= voters.Majority()
	network := networkOf(f)
	linkFaults, _ := network.findings()
	stopped := absent.Filter(func(n Node) bool { return !network.explains(n.ID) })
	followed := absent.Find(func(n Node) bool {
		return slices.ContainsFunc(replying, func(o Node) bool { return string(o.Details.Leader) == n.ID })
	})
	switch {
	case f.HostsErr != nil:
		cause = f.HostsErr.Error()
	case len(f.Members.In(StateLocked)) > 0 && !quorum && len(moves) == 0:
		return whyLocked(f.Members)
	case len(replying) == 0:
		cause = needsMajority
		next = "start the nodes, or correct the addresses" + ifRunning(f.Links, f.Members...) +
			"; if an SSD or a box is dead, see dfs help recover"
	case slices.ContainsFunc(replying, func(n Node) bool { return !n.IsMember && n.Details.Cluster != "" }):
		cause, next = "no member answers at these addresses", "give the address of a member"
	case len(voters) == 0:
		cause, next = "the cluster is not founded yet", "start every node of the --bootstrap list"
	case len(moves) > 0 && quorum:
		cause, next = strings.Join(moves, "; "), dfs.Move()
	case len(moves) > 0:
		cause, next = strings.Join(moves, "; "), dfs.Move()+",… with the new addresses of "+absent.Names()+" added"
	case len(linkFaults) > 0 && len(voters)-len(stopped) >= voters.Majority():
		cause, next = linkFaults[0].Cause, linkFaults[0].Next
		for _, fault := range linkFaults[1:] {
			cause += "; " + fault.Cause
		}
	case quorum && followed != nil: // a leader with a new address still reaches the others
		cause = fmt.Sprintf("the others follow node %s, which does not answer", followed.ID)
		next = dfs.waitHealthy() + "; " + followed.moveRemedy()
	case quorum:
		cause = "an election is under way, or the nodes do not reach each other"
		next = dfs.waitHealthy() + "; if this lasts, read the nodes' logs"
	default:
		cause, next = needsMajority, "start "+stopped.Names()+ifRunning(f.Links, stopped...)+
			"; if addresses have changed, see: dfs node move --help; "+
			"if a majority of the disks is lost for good, see: dfs node recover --help"
	}
	return fmt.Sprintf("no leader: %d of %d nodes answer; %s", len(replying), len(f.Members), cause), next
}
