package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/base/stats"
)

// The thresholds of the warnings about a member.
const (
	streakCountMin    = 2
	streakTimeMin     = 3 * time.Second
	certificateNotice = 30 * day
)

// lasts reports whether a streak is too long for a hiccup.
func lasts(s stats.Slow) bool { return s.Count >= streakCountMin && s.Time >= streakTimeMin }

func memberWarnings(f *Figures, shortages []Warning, now time.Time) (warnings []Warning) {
	for _, n := range f.Members.Replying() {
		warnings = slices.Concat(warnings, slowDisk(f, n), failedScrub(n, f.Commands), fillingDisk(n, shortages),
			slowLinks(f, n), lagging(f, n), expiringCertificate(n, now))
	}
	return warnings
}

func (n Node) warning(kind WarningKind, cause, next string) []Warning {
	return []Warning{{Kind: kind, Node: n.ID, Cause: cause, Next: next}}
}

// stats returns the timings of a node that replies. They are all zero if it has reported none.
func (n Node) stats() raftstore.Stats {
	if n.Details.Stats == nil {
		return raftstore.Stats{}
	}
	return *n.Details.Stats
}

func slowDisk(f *Figures, n Node) []Warning {
	slow := n.stats().SlowSync
	if !lasts(slow) {
		return nil
	}
	next := "look for other load or errors on that disk (iostat -x, dmesg), or replace the node"
	if n.Details == f.Leader && len(f.Members) > 1 {
		next = "every write waits for the leader's disk, so run " + f.Commands.Line("node stepdown") + "; then " + next
	}
	return n.warning(WarnSlowDisk, fmt.Sprintf("the disk of node %s is slow: a sync of %s takes %v (mean of %d)",
		n.ID, parse.SizeText(uint64(slow.Bytes)/uint64(slow.Count)), rounded(slow.Mean()), slow.Count), next)
}

func failedScrub(n Node, dfs Commands) []Warning {
	cause := n.Details.Repairs.ScrubError
	if cause == "" || len(n.Details.LostBlocks) > 0 { // storeDamage has the advice for those
		return nil
	}
	return n.warning(WarnScrub, fmt.Sprintf("the scrub of node %s has failed: %s", n.ID, escape.FirstLine(cause)),
		"check that disk (dmesg), and with all nodes up run "+dfs.Line("scrub --node "+n.ID)+
			"; if damaged blocks remain and status shows no fault, only snapshots have them: let those expire, or remove them")
}

// slowLinks reports the slow requests of n, unless their receiver is the slow part. A receiver that reports no
// timings may be either.
func slowLinks(f *Figures, n Node) []Warning {
	var peers, rates []string
	for _, p := range n.stats().Peers {
		to := f.Members.Replying().WithID(string(p.Node))
		if !lasts(p.Slow) || to == nil || to.isSlowReceiver(p.Slow) {
			continue
		}
		peers = append(peers, to.ID)
		megabits := float64(p.Slow.Bytes) * 8 / 1e6 / p.Slow.Time.Seconds()
		rate := fmt.Sprintf("%.2g Mbit/s to %s, %v a request", megabits, to.ID, rounded(p.Slow.Mean()))
		if to.Details.Stats == nil {
			rate += " (or its disk is slow: its version does not report that)"
		}
		rates = append(rates, rate)
	}
	switch len(peers) {
	case 0:
		return nil
	case 1:
		return n.warning(WarnSlowLink, fmt.Sprintf("the link from node %s to node %s is slow: %s", n.ID, peers[0], rates[0]),
			fmt.Sprintf("check the network between %s and %s (ethtool, tc, iperf3)", n.ID, peers[0]))
	}
	next := fmt.Sprintf("check the network interface of %s (ethtool, tc, iperf3)", n.ID)
	if n.Details == f.Leader {
		next = "every write crosses the leader's link, so run " + f.Commands.Line("node stepdown") + "; then " + next
	}
	return n.warning(WarnSlowLink, fmt.Sprintf("the links from node %s are slow: %s", n.ID, strings.Join(rates, "; ")), next)
}

// isSlowReceiver reports whether n itself accounts for a good part of the slow requests that it was sent.
func (n Node) isSlowReceiver(requests stats.Slow) bool {
	own := n.stats().SlowIntake
	return own.Time >= requests.Time/3 && own.Mean() >= requests.Mean()/3
}

// lagging reports a follower that does not keep up. One that copies, replays or is paused for fsck lags by design.
func lagging(f *Figures, n Node) []Warning {
	if n.Lag == nil || n.Details == f.Leader || n.Details.Held || !n.Details.Ready || n.Details.CatchUp.Active {
		return nil
	}
	storesSlowly := f.Leader.Stats != nil && slices.ContainsFunc(f.Leader.Stats.Peers, func(p raftstore.PeerStats) bool {
		return string(p.Node) == n.ID && lasts(p.Slow) && n.isSlowReceiver(p.Slow)
	})
	var symptoms []string
	next := "if the lag does not shrink, run " + f.Commands.Line("doctor") + " on that node"
	if *n.Lag > LagMax {
		symptoms = append(symptoms, fmt.Sprintf("lags by %d log entries", *n.Lag))
	}
	if storesSlowly && !lasts(n.stats().SlowSync) { // a slow disk has its own warning
		symptoms = append(symptoms, fmt.Sprintf("takes %v to store each request", rounded(n.stats().SlowIntake.Mean())))
		next = "look for other load on its processors and its disk (top, iostat -x)"
	}
	if len(symptoms) == 0 {
		return nil
	}
	return n.warning(WarnLagging, "node "+n.ID+" "+strings.Join(symptoms, ", and "), next)
}

func expiringCertificate(n Node, now time.Time) []Warning {
	end := n.Details.CertificateExpires
	if end.IsZero() || end.Sub(now) >= certificateNotice {
		return nil
	}
	return n.warning(WarnCertificate,
		fmt.Sprintf("the certificate of node %s expires in %s, on %s", n.ID, days(end.Sub(now)), end.UTC().Format(time.DateOnly)),
		"a node renews its own certificate, so read its log for the reason, and check its clock")
}
