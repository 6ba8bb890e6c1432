package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// Verdict sums up a cluster's availability.
type Verdict string

// The verdicts.
const (
	Healthy  Verdict = "healthy"  // every member is up and votes, and all pooled data has its copies
	Degraded Verdict = "degraded" // there is a leader, but a node or the pool needs attention, or only two vote
	Down     Verdict = "down"     // no leader replies
)

// Summary is the verdict, its cause and the next step on one line.
func (s *Status) Summary() string {
	line := string(s.Verdict)
	switch {
	case s.Full && s.Verdict == Healthy:
		line += " but full"
	case s.Full:
		line += " and full"
	}
	if s.Critical {
		line += ": CRITICAL"
	}
	line += ": " + s.Cause
	if s.Next != "" {
		line += ". Next: " + s.Next
	}
	return line
}

// Err returns an error of KindUnavailable if the cluster is down, else nil.
func (s *Status) Err() error {
	if s.Verdict != Down {
		return nil
	}
	return errors.New(errors.KindUnavailable, "%s", s.Cause)
}

// judge sets the verdict and what goes with it. seeds names the cluster in the commands that it suggests.
func (s *Status) judge(seeds string) {
	if s.Leader == nil {
		cause, next := s.whyDown(seeds)
		s.Verdict, s.Cause, s.Next = Down, s.noLeader(cause), next
		return
	}
	s.judgeDamage()
	for _, n := range s.troubled() {
		s.fault(Warning{Kind: FaultNode, Node: n.ID, Cause: n.trouble(), Next: s.remedy(n, seeds)})
	}
	s.judgePool(seeds)
	s.judgeSpace()
	s.Verdict, s.Survives = Healthy, s.survives()
	var causes []string
	if s.Survives != nil {
		causes = append(causes, s.tolerance())
	}
	for _, f := range s.Faults {
		s.Verdict, s.Next = Degraded, cmp.Or(s.Next, f.Next)
		causes = append(causes, f.Cause)
	}
	switch {
	case s.Verdict == Degraded:
	case len(s.Nodes) == 1:
		causes = []string{"the only node is up; there is no second copy"}
	case len(s.Nodes) == 2:
		s.Verdict, s.Next = Degraded, s.addCommand(seeds)
		causes = append(causes, "only two nodes vote, and both are needed")
	default:
		causes = slices.Insert(causes, 0, fmt.Sprintf("all %d nodes are up", len(s.Nodes)+s.storageNodes()))
	}
	for i, short := range s.Shortages {
		s.Next = cmp.Or(s.Next, short.Next)
		causes = slices.Insert(causes, i, short.Cause)
	}
	s.Cause = strings.Join(causes, "; ")
}

// majority is the number of voters that the cluster needs.
func (s *Status) majority() int { return len(filter(s.Nodes, votes))/2 + 1 }

// spareVoters is the number of working voters beyond a majority.
func (s *Status) spareVoters() int {
	working := filter(s.Nodes, func(n Node) bool {
		return n.Voter && replies(n) && stateOf(n.Details, s.Leader) == StateUp // a leader that has moved works, too
	})
	return len(working) - s.majority()
}

// survives returns the value of Status.Survives.
func (s *Status) survives() *int {
	spare := s.spareVoters()
	if s.knowsPool() {
		spare = min(spare, s.Pool.Safety.Survives)
	} else if s.Leader.ActiveFeatures.Has(blockstore.FeaturePool) {
		return nil
	}
	return new(max(spare, 0))
}

// tolerance puts Survives into words.
func (s *Status) tolerance() string {
	lastCopy := s.Pool != nil && s.Pool.Safety.Survives <= 0
	switch spare := s.spareVoters(); {
	case spare < 0:
		return "fewer than a majority of the voters are up, so the file system may stall"
	case spare == 0 && lastCopy:
		return "one more failure can stop the file system or lose data"
	case lastCopy:
		return "one more failure can lose data"
	case spare == 0:
		return "one more failure stops the file system"
	}
	text := fmt.Sprintf("%d more may fail", *s.Survives)
	if left, scarce := s.outageRoom(); scarce && !s.Full {
		text += ", but then only " + blocksText(left) + " of large files can be written"
	}
	return text
}

// urgency orders the states by which to repair first.
var urgency = []State{StateClone, StateMoved, StateLost, StateFailed, StateSilent, StateDetached, StateBehind, StateUp}

// troubled lists the nodes that need attention, the most urgent first.
func (s *Status) troubled() []Node {
	nodes := slices.Concat(
		filter(s.Nodes, func(n Node) bool { return n.State != StateUp || !n.Voter }),
		filter(s.Others, in(StateClone)))
	slices.SortStableFunc(nodes, func(a, b Node) int {
		return slices.Index(urgency, a.State) - slices.Index(urgency, b.State)
	})
	return nodes
}

// trouble says what is wrong with a node that needs attention.
func (n *Node) trouble() string {
	switch n.State {
	case StateClone:
		return fmt.Sprintf("a second process runs as node %s, at %s, on a copy of its data directory", n.ID, n.Address)
	case StateMoved:
		return fmt.Sprintf("node %s has moved from %s to %s", n.ID, n.Address, n.MovedTo)
	case StateLost:
		return fmt.Sprintf("node %s is lost: a node with another data directory has its address", n.ID)
	case StateFailed:
		return fmt.Sprintf("node %s has failed: %s", n.ID, escape.FirstLine(n.Details.Failure))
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
func (s *Status) remedy(n Node, seeds string) string {
	switch {
	case n.State == StateClone:
		return "stop the process that runs on the copy"
	case n.State == StateMoved:
		return "dfs node move " + seeds
	case n.State == StateLost:
		heir := find(s.Others, func(o Node) bool { return parse.SameAddress(o.Address, n.Address) })
		if heir == nil { // listed under another of its addresses
			heir = &Node{ID: "NEW"}
		}
		return fmt.Sprintf("dfs node replace -c %s %s %s %s", seeds, n.ID, heir.ID, n.Address)
	case n.State == StateFailed:
		return fmt.Sprintf("start node %s; %s", n.ID, s.replaceRemedy(n, seeds))
	case n.State == StateSilent:
		return fmt.Sprintf("start node %s; %s; %s", n.ID, moveRemedy(n.ID), s.replaceRemedy(n, seeds))
	case hasStaleAddress(n):
		return n.advertiseRemedy()
	case !n.Voter:
		return fmt.Sprintf("dfs node add -c %s %s %s", seeds, n.ID, n.Address)
	case n.State == StateDetached:
		return fmt.Sprintf("dfs status --wait-healthy %s; if this lasts, check that the leader reaches %s", seeds, n.Address)
	}
	return "dfs status --wait-healthy " + seeds
}

func moveRemedy(id string) string {
	return "if the address of " + id + " has changed, correct its advertise setting, restart it, and run dfs node move there"
}

// usesTLS reports whether the nodes have certificates. Nodes are added and replaced by other commands then.
func (s *Status) usesTLS() bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return replies(n) && !n.Details.CertificateExpires.IsZero() })
}

const joinWithToken = "dfs join TOKEN, after dfs token create --role node"

// joinCommand is how to start a new node.
func (s *Status) joinCommand(id, seeds string) string {
	if s.usesTLS() {
		return joinWithToken
	}
	return fmt.Sprintf("dfs server --id %s --join %s", id, seeds)
}

func (s *Status) replaceRemedy(n Node, seeds string) string {
	if s.usesTLS() {
		return "if its disk is lost, run dfs join --replace there, with a token if it was reinstalled"
	}
	return fmt.Sprintf("if its disk is lost, start an empty node with dfs server --join and then: "+
		"dfs node replace -c %s %s NEW ADDRESS", seeds, n.ID)
}

// hasStaleAddress reports whether n advertises an address at which neither the leader nor this client reaches it.
func hasStaleAddress(n Node) bool {
	return n.State == StateDetached && n.Lag != nil && !parse.SameAddress(n.reachedAt, n.Address)
}

func (n *Node) advertiseRemedy() string {
	return fmt.Sprintf("if node %s has moved to %s, put that into its advertise setting, restart it, and run dfs node move there",
		n.ID, n.reachedAt)
}

// isFollowed reports whether a member that replies takes n for the leader.
func (s *Status) isFollowed(n Node) bool {
	return slices.ContainsFunc(s.Nodes, func(o Node) bool { return replies(o) && string(o.Details.Leader) == n.ID })
}

// addCommand is how to add a further node: one that waits to be added, if there is one.
func (s *Status) addCommand(seeds string) string {
	if n := find(s.Others, in(StateOutside)); n != nil {
		return fmt.Sprintf("dfs node add -c %s %s %s", seeds, n.ID, n.Address)
	}
	if s.usesTLS() {
		return "add a third node with " + joinWithToken
	}
	return fmt.Sprintf("start a third node with dfs server --join and then: dfs node add -c %s NEW ADDRESS", seeds)
}

func (s *Status) noLeader(cause string) string {
	return fmt.Sprintf("no leader: %d of %d nodes answer; %s", len(filter(s.Nodes, replies)), len(s.Nodes), cause)
}

// whyDown explains a cluster without a leader.
func (s *Status) whyDown(seeds string) (cause, next string) {
	const needsMajority = "a majority must run for the file system to work"
	var moves []string
	for _, n := range filter(s.Nodes, in(StateMoved)) {
		moves = append(moves, n.trouble())
	}
	absent := filter(s.Nodes, func(n Node) bool { return n.Voter && !replies(n) })
	quorum := len(filter(s.Nodes, votes))-len(absent) >= s.majority()
	switch {
	case !slices.ContainsFunc(s.Nodes, replies):
		return needsMajority, "start the nodes, or correct the addresses"
	case slices.ContainsFunc(s.Nodes, func(n Node) bool { return !n.isMember && replies(n) && n.Details.Cluster != "" }):
		return "no member answers at these addresses", "give the address of a member"
	case !slices.ContainsFunc(s.Nodes, votes):
		return "the cluster is not founded yet", "start every node of the --bootstrap list"
	case len(moves) > 0 && quorum:
		return strings.Join(moves, "; "), "dfs node move " + seeds
	case len(moves) > 0:
		return strings.Join(moves, "; "), fmt.Sprintf("dfs node move %s,… with the new addresses of %s added", seeds, names(absent))
	case quorum && slices.ContainsFunc(absent, s.isFollowed): // a leader with a new address still reaches the others
		id := find(absent, s.isFollowed).ID
		return fmt.Sprintf("the others follow node %s, which does not answer", id),
			fmt.Sprintf("dfs status --wait-healthy %s; %s", seeds, moveRemedy(id))
	case quorum:
		return "an election is under way, or the nodes do not reach each other",
			fmt.Sprintf("dfs status --wait-healthy %s; if this lasts, read the nodes' logs", seeds)
	}
	return needsMajority, fmt.Sprintf("start %s; if addresses have changed, see: dfs node move --help; "+
		"if a majority of the disks is lost for good, see: dfs node recover --help", names(absent))
}
