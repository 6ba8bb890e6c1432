package admin

import (
	"cmp"
	"fmt"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	poolreport "dfs/internal/pool/report"
)

// The kinds of Status.Faults.
const (
	FaultNode        WarningKind = "node"
	FaultDisk        WarningKind = "disk"
	FaultLost        WarningKind = "lost_data"
	FaultUnreachable WarningKind = "unreachable_data"
	FaultCollector   WarningKind = "collector_stopped"
	FaultRecovered   WarningKind = "pool_recovered"
	FaultCopies      WarningKind = "missing_copies"
	FaultPoolUnknown WarningKind = "pool_unknown"
)

const (
	addDiskRemedy = "add a disk with dfs disk add DIR"
	resumeRemedy  = "dfs fsck, and then dfs pool resume"
)

// fault records a cause that degrades the cluster. The first fault supplies the next step.
func (s *Status) fault(f Warning) { s.Faults = append(s.Faults, f) }

// knowsPool reports whether there is a pool whose disks have had the time to report to the leader.
func (s *Status) knowsPool() bool { return s.Pool != nil && !s.Pool.Settling }

// judgeDamage records the faults of the pool that come before those of any node.
func (s *Status) judgeDamage() {
	if s.Pool == nil {
		return
	}
	safety := s.Pool.Safety
	if safety.LostBytes > 0 {
		s.Critical = true
		s.fault(Warning{Kind: FaultLost, Cause: parse.SizeText(safety.LostBytes) + " of file data is lost",
			Next: "dfs pool status --lost names the files; restore them from a backup, or remove them"})
	}
	if safety.Stopped != "" {
		s.Critical = true
		s.fault(Warning{Kind: FaultCollector, Next: "save a bug report with dfs debug; run " + resumeRemedy,
			Cause: "the pool's collector has stopped, so no space is freed: " + escape.FirstLine(safety.Stopped)})
	}
	if safety.UnreachableBytes > 0 && s.knowsPool() {
		s.Critical = true
		s.fault(Warning{Kind: FaultUnreachable,
			Cause: parse.SizeText(safety.UnreachableBytes) + " of file data is only on disks that do not work now",
			Next:  "bring back the nodes and disks that are out of use (see dfs disk ls), and erase none of them"})
	}
}

// judgePool records the other faults of the pool.
func (s *Status) judgePool(seeds string) {
	wait := "dfs status --wait-healthy " + seeds
	if !s.knowsPool() {
		if s.Leader.ActiveFeatures.Has(blockstore.FeaturePool) {
			s.fault(Warning{Kind: FaultPoolUnknown, Cause: "the state of the pool's disks is not known yet",
				Next: wait + "; if this lasts, see dfs pool status"})
		}
		return
	}
	for _, n := range s.Pool.Nodes {
		s.judgePoolNode(n)
	}
	if s.Pool.Safety.Recovered {
		s.fault(Warning{Kind: FaultRecovered, Cause: "the pool frees no space since the cluster was recovered",
			Next: "start every node that has disks; run " + resumeRemedy})
	}
	if s.Pool.Safety.DegradedSegments > 0 {
		if s.Pool.Work.Blocked != "" {
			wait = addDiskRemedy + "; each copy needs a node of its own"
		}
		s.fault(Warning{Kind: FaultCopies, Cause: "some data lacks copies, and " + healingText(s.Pool.Work), Next: wait})
	}
}

func (s *Status) judgePoolNode(n poolreport.Node) {
	if n.Up {
		for _, d := range n.Disks {
			s.judgeDisk(n.ID, d)
		}
		return
	}
	if slices.ContainsFunc(s.Faults, func(f Warning) bool { return f.Node == n.ID }) {
		return
	}
	f := Warning{Kind: FaultNode, Node: n.ID, Cause: fmt.Sprintf("node %s does not report on its disks", n.ID),
		Next: "read the log of node " + n.ID}
	if s.member(n.ID) == nil {
		f.Cause = fmt.Sprintf("storage node %s has been silent for %s", n.ID, spanText(n.SilentSeconds))
		f.Next = fmt.Sprintf("start node %s; if it is gone for good: dfs node remove %[1]s", n.ID)
	}
	s.fault(f)
}

// judgeDisk leaves the disk's path and error to dfs disk ls, because the console hides a text from its first path on.
func (s *Status) judgeDisk(node string, d poolreport.Disk) {
	var trouble, first string
	switch d.State {
	case poolreport.Failed:
		trouble, first = "has failed", "check it (dmesg)"
	case poolreport.Hanging:
		trouble, first = "hangs", "check it and its cable (dmesg)"
	case poolreport.Missing, poolreport.Offline:
		trouble, first = "is missing", "mount it again"
	case poolreport.Refused:
		trouble, first = "is a clone, or belongs to another cluster", "mount the right disk there"
	default:
		return
	}
	s.fault(Warning{Kind: FaultDisk, Node: node, Subject: d.ID,
		Cause: fmt.Sprintf("disk %s of node %s %s", d.ID, node, trouble),
		Next: fmt.Sprintf("find the disk with dfs disk ls, and %s; to replace it, %s, and run dfs disk forget %s",
			first, addDiskRemedy, d.ID)})
}

func healingText(w poolreport.Work) string {
	text := "healing"
	if w.HealBytes > 0 {
		text += " " + parse.SizeText(w.HealBytes)
	}
	switch {
	case w.Blocked != "":
		return "healing cannot finish: " + escape.FirstLine(w.Blocked)
	case w.HealStartsInSeconds > 0 && w.HealSeconds > 0:
		return text + " starts in " + spanText(w.HealStartsInSeconds) + " and takes about " + spanText(w.HealSeconds)
	case w.HealStartsInSeconds > 0:
		return text + " starts in " + spanText(w.HealStartsInSeconds)
	case w.HealSeconds > 0:
		return text + " will take about " + spanText(w.HealSeconds)
	}
	return text + " has begun"
}

func spanText(seconds uint64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%d s", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%d minutes", (seconds+30)/60)
	}
	return fmt.Sprintf("%d hours", (seconds+1800)/3600)
}

// smallestVoter returns the voter whose disk allows the smallest store, or "".
func (s *Status) smallestVoter() string {
	voters := filter(s.Nodes, func(n Node) bool { return n.Voter && replies(n) })
	if len(voters) == 0 {
		return ""
	}
	return slices.MinFunc(voters, func(a, b Node) int { return cmp.Compare(a.room(), b.room()) }).ID
}

// storageNodes counts the pool's nodes that are no members.
func (s *Status) storageNodes() (count int) {
	if s.Pool == nil {
		return 0
	}
	for _, n := range s.Pool.Nodes {
		if s.member(n.ID) == nil {
			count++
		}
	}
	return count
}
