package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/base/errors"
)

const (
	slowRoundTrip = 20 * time.Millisecond
	offsetMax     = time.Second
	probeWait     = 10 * time.Second
)

// warningChecks sorts the cluster's own warnings under the checks. The others go under "cluster".
var warningChecks = map[admin.WarningKind]string{
	admin.WarnSlowDisk: "disk", admin.WarnSlowLink: "network", admin.WarnCertificate: "certificate",
	admin.WarnAccount: "accounts", admin.WarnUnencrypted: "encryption", admin.WarnWrap: "encryption",
	admin.WarnNoUnlocker: "encryption", admin.WarnKeyChange: "encryption", admin.WarnKeyUpkeep: "encryption",
	admin.WarnNonMember: "encryption", admin.WarnBypassed: "encryption", admin.FaultNetwork: "network",
	admin.WarnOpenHome: "accounts", admin.WarnHiddenFolder: "accounts",
}

func checkCluster(ctx context.Context, r *Report, s Subject) {
	c := r.check("cluster")
	if s.Cluster == nil && s.ClusterErr == nil {
		c.add(Skipped, "no cluster is named", "to check the nodes, their network and their clocks, run dfs doctor HOST:PORT")
		return
	}
	var status *admin.Status
	err := s.ClusterErr
	if err == nil {
		status, err = s.Cluster.Status(ctx)
	}
	if s.ClusterErr == nil && errors.Is(err, errors.KindAccess) {
		c.add(Skipped, err.Error(), "")
		return
	}
	if err != nil {
		c.add(Problem, err.Error(), "correct that, and run dfs doctor again to check the nodes")
		return
	}
	setup.AddLocalEncryption(status, s.Config)
	setup.AdviseMove(ctx, status, s.Config)
	setup.CheckLoneStore(status, s.Config)
	if status.Verdict == admin.Healthy && !status.Full {
		c.ok("%s", status.Summary())
	} else {
		verdict := *status
		verdict.Next = ""
		c.add(Problem, verdict.Summary(), cmp.Or(status.Next, "watch it with dfs status"))
	}
	for _, w := range status.Warnings {
		r.check(cmp.Or(warningChecks[w.Kind], "cluster")).add(Warning, w.Cause, w.Next)
	}
	checkBackupEncryption(r.check("encryption"), status)
	checkPool(r.check("pool"), status)
	checkSharedQuota(r.check("accounts"), status)
	checkRoutines(r.check("routines"), status)
	probes := probeAll(ctx, s.Cluster, status.Nodes)
	for _, fault := range status.Faults {
		if fault.Kind == admin.FaultNetwork {
			r.check("network").add(Problem, fault.Cause, fault.Next)
		}
	}
	for _, p := range probes {
		p.remedy = remedyFor(p.id, status)
		p.judgeNetwork(r.check("network"))
	}
	checkLinks(r.check("network"), status)
	for _, p := range probes {
		p.judgeClock(r.check("clock"))
	}
}

// probe is the measurement of a node, or the reason why there is none.
type probe struct {
	admin.Probe
	id, node, address string
	failure, remedy   string
	isLocked          bool
}

func probeAll(ctx context.Context, cluster Cluster, nodes []admin.Node) []probe {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	probes := make([]probe, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		p := &probes[i]
		p.id = n.ID
		p.node, p.address = "node "+cmp.Or(n.ID, "?"), cmp.Or(n.MovedTo, n.Address)
		if n.Details == nil {
			p.failure = cmp.Or(n.Error, "no reply")
			p.isLocked = n.State == admin.StateLocked
			continue
		}
		wg.Go(func() {
			var err error
			if p.Probe, err = cluster.Probe(ctx, p.address); err != nil {
				p.failure = err.Error()
			}
		})
	}
	wg.Wait()
	return probes
}

func (p probe) judgeNetwork(c check) {
	if p.isLocked { // the verdict has the next step
		c.add(Skipped, fmt.Sprintf("this machine reaches %s at %s, which is locked", p.node, p.address), "")
		return
	}
	if p.failure != "" {
		c.add(Problem, fmt.Sprintf("this machine cannot use %s at %s: %s", p.node, p.address, p.failure), p.remedy)
		return
	}
	judgeRoundTrip(c, "this machine to "+p.node, p.RoundTrip)
}

// remedyFor returns the status's next step for a node that this machine cannot use.
func remedyFor(id string, s *admin.Status) string {
	findings := slices.Concat(s.Faults, s.Warnings)
	for _, w := range findings {
		if w.Node == id && (w.Kind == admin.FaultNode || w.Kind == admin.FaultNetwork) {
			return w.Next
		}
	}
	if i := slices.IndexFunc(findings, func(w admin.Warning) bool { return w.Kind == admin.FaultNetwork }); i >= 0 {
		return findings[i].Next
	}
	return cmp.Or(s.Next, "if this lasts, see dfs status")
}

func judgeRoundTrip(c check, route string, took time.Duration) {
	text := fmt.Sprintf("a round trip from %s takes %v", route, rounded(took))
	if took < slowRoundTrip {
		c.add(OK, text, "")
		return
	}
	c.add(Warning, text, "commits and lock transfers wait for round trips: check that route (ping, mtr) and the load at both ends")
}

// checkLinks reports the heartbeats that the leader has timed. Followers do not talk to each other.
func checkLinks(c check, s *admin.Status) {
	switch {
	case len(s.Nodes) < 2:
	case s.Leader == nil:
		c.add(Skipped, "the links between the nodes are unknown without a leader", "")
	case s.Leader.Stats != nil:
		for _, p := range s.Leader.Stats.Peers {
			if p.RoundTrip.Count() > 0 && replies(s, string(p.Node)) {
				judgeRoundTrip(c, fmt.Sprintf("node %s to node %s", s.Leader.Node, p.Node), p.RoundTrip.Quantile(0.5))
			}
		}
	}
}

func replies(s *admin.Status, id string) bool {
	return slices.ContainsFunc(s.Nodes, func(n admin.Node) bool { return n.ID == id && n.Details != nil })
}

func (p probe) judgeClock(c check) {
	switch offset := p.ClockOffset; {
	case p.failure != "":
		c.add(Skipped, "the clock of "+p.node+" is unknown", "")
	case offset.Abs()-p.RoundTrip/2 > offsetMax:
		direction := "ahead of"
		if *offset < 0 {
			direction = "behind"
		}
		c.add(Warning, fmt.Sprintf("the clock of %s is %v %s this machine's", p.node, offset.Abs().Round(100*time.Millisecond), direction),
			syncClock+" on both")
	default:
		c.ok("the clock of %s is within %v of this machine's", p.node, rounded(offset.Abs()+p.RoundTrip/2))
	}
}
