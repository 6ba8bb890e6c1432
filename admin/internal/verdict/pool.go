package verdict

import (
	"fmt"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

// pool judges the safety of the pool's data. Its report is nil if there is no pool, or if the leader did not reply.
type pool struct {
	*report.Pool
	isActive bool // the cluster has the feature, with or without a report
	leader   string
	members  Nodes
	dfs      Commands
}

func poolOf(f *Figures) pool {
	p := pool{Pool: f.Pool, members: f.Members, dfs: f.Commands}
	if f.Leader != nil {
		p.isActive = f.Leader.ActiveFeatures.Has(blockstore.FeaturePool)
		p.leader = string(f.Leader.Node)
	}
	return p
}

// isKnown reports whether there is a pool whose disks have had the time to report to the leader.
func (p pool) isKnown() bool { return p.Pool != nil && !p.Settling }

// damage returns the critical faults.
func (p pool) damage() (faults []Warning) {
	if p.Pool == nil {
		return nil
	}
	if p.Safety.FilesLackData() {
		faults = append(faults, Warning{Kind: FaultLost, Next: p.lostDataRemedy(),
			Cause: parse.SizeText(p.Safety.LostBytes-p.Safety.UnusedLostBytes) + " of file data is lost"})
	}
	if p.Safety.Stopped != "" {
		faults = append(faults, Warning{Kind: FaultCollector,
			Cause: "the pool's collector has stopped, so no space is freed: " + escape.FirstLine(p.Safety.Stopped),
			Next: fmt.Sprintf("save a bug report with %s; run %s, replace each file that it names by a copy, and then run %s",
				p.dfs.Line("debug"), p.dfs.Line("fsck"), p.dfs.Line("pool resume"))})
	}
	if p.Safety.UnreachableBytes > 0 && p.isKnown() {
		where := " of file data is only on disks that do not work now"
		if p.hasShards() {
			where = " of file data has too few shards on the disks that work now"
		}
		if !p.Safety.FilesAwaitData() {
			where += " (snapshots may need it, but no current file does)"
		}
		faults = append(faults, Warning{Kind: FaultUnreachable, Next: p.unreachableRemedy(),
			Cause: parse.SizeText(p.Safety.UnreachableBytes) + where})
	}
	return faults
}

func (p pool) lostDataRemedy() string {
	for _, n := range p.Nodes {
		if slices.ContainsFunc(n.Disks, func(d report.Disk) bool { return d.State == report.Refused }) {
			return "a refused disk of node " + n.ID + " may have that data, so do not erase it; see " + p.dfs.Line("disk ls")
		}
	}
	if !p.Safety.FilesLackData() {
		return p.snapshotLossRemedy()
	}
	return p.dfs.Line("pool status --lost") + " names the files; if a forgotten disk has their data, add it again; " +
		"otherwise restore them from a backup with " + p.dfs.Line("restore --lost TARGET") +
		", or copy out what is still readable before you remove them"
}

func (p pool) unreachableRemedy() string {
	return "bring back the nodes and disks that are out of use (see " + p.dfs.Line("disk ls") + "), and erase none of them"
}

// faults returns the faults that are no damage. It leaves out a silent node that an earlier fault names.
func (p pool) faults(earlier []Warning, network network) (faults []Warning) {
	if !p.isKnown() {
		if !p.isActive {
			return nil
		}
		return []Warning{{Kind: FaultPoolUnknown, Cause: "the state of the pool's disks is not known yet",
			Next: p.dfs.waitHealthy() + "; if this lasts, see " + p.dfs.Line("pool status")}}
	}
	for _, n := range p.Nodes {
		if n.Up {
			faults = append(faults, diskFaults(n, p.dfs)...)
		} else if !concerns(earlier, n.ID) && !network.explains(n.ID) {
			faults = append(faults, p.silentNode(n, network.links))
		}
	}
	if p.Safety.Recovered && !p.isStoreOld() {
		faults = append(faults, Warning{Kind: FaultRecovered, Cause: "the pool frees no space since the cluster was recovered",
			Next: "start every node that has disks; run " + p.dfs.resumePool()})
	}
	faults = append(faults, p.snapshotLoss()...)
	if p.Safety.DegradedSegments > 0 {
		faults = append(faults, p.missingCopies())
	}
	stopped, _ := p.stoppedStandby()
	return append(faults, stopped...)
}

// concerns reports whether one of the warnings is about that node.
func concerns(warnings []Warning, node string) bool {
	return slices.ContainsFunc(warnings, func(w Warning) bool { return w.Node == node })
}

func (p pool) missingCopies() Warning {
	healing, next := healingText(p.Work), p.dfs.waitHealthy()
	switch {
	case p.Safety.UnreachableBytes > 0:
		healing, next = "healing cannot finish until a disk with that data works", p.unreachableRemedy()
	case p.Safety.FilesLackData():
		healing, next = "healing cannot finish while files have lost data", p.lostDataRemedy()
	case p.Safety.LostBytes > 0:
		healing, next = "healing cannot finish until the lost data is freed", p.lostDataRemedy()
	case p.Work.BlockingSnapshot != "":
		next = "wait until those snapshots expire, or remove them; " + p.dfs.beforeRemoval(p.Work.BlockingSnapshot) +
			"; then begin with: " + p.dfs.Line("snapshot rm "+escape.ShellWord(p.Work.BlockingSnapshot))
	case p.Work.Blocked != "":
		next = p.healingRoomRemedy()
	case p.Safety.DamagedBytes > 0 && p.Work.MoveWaits != "":
		healing = "the rewrite of a damaged piece waits: " + escape.FirstLine(p.Work.MoveWaits)
		next = "see " + p.dfs.Line("pool status")
	}
	return Warning{Kind: FaultCopies, Cause: p.lackText() + ", and " + healing, Next: next}
}

func (p pool) lackText() string {
	if p.hasShards() {
		return "some data lacks shards"
	}
	return "some data lacks copies"
}

// causeInVerdict leaves out how healing fares while a member is silent, because that member's return heals the most.
func (p pool) causeInVerdict(fault Warning) string {
	if fault.Kind == FaultCopies && p.hasSilentMember() {
		return p.lackText()
	}
	return fault.Cause
}

// hasSilentMember reports whether a member with pool disks does not reply.
func (p pool) hasSilentMember() bool {
	silent := p.members.In(StateSilent)
	return p.countNodes(func(n report.Node) bool { return len(n.Disks) > 0 && silent.WithID(n.ID) != nil }) > 0
}

func healingText(w report.Work) string {
	text := "healing"
	if w.HealBytes > 0 {
		text += " " + parse.SizeText(w.HealBytes)
	}
	switch {
	case w.Blocked != "" && w.AwaitDiskBytes > 0: // the warning on narrowing has the details
		return "healing cannot finish without another disk"
	case w.Blocked != "":
		return "healing cannot finish: " + escape.FirstLine(w.Blocked)
	case w.HealStartsInSeconds > 0:
		return text + " starts in " + spanText(w.HealStartsInSeconds)
	case w.HealWaits != "":
		return text + " waits: " + escape.FirstLine(w.HealWaits)
	case w.HealSeconds > 0:
		return text + " will take about " + spanText(w.HealSeconds)
	}
	return text + " has begun"
}

// healingRoomRemedy is the next step if no disk can take a missing copy.
func (p pool) healingRoomRemedy() string {
	switch {
	case p.Home != "":
		return p.addDiskRemedy() + "; each shard or copy needs a disk of its own in node " + p.Home
	case p.lacksNodes():
		return "each shard needs a node of its own: add a node with a disk, or run " + p.dfs.addDisk("NODE", "DIR") +
			" on one that has none"
	case p.hasShards():
		return p.addDiskRemedy() + "; each shard needs a node of its own"
	}
	return p.addDiskRemedy() + "; each copy needs a node of its own"
}

func (p pool) addDiskRemedy() string {
	node := "NODE"
	if p.Pool != nil && p.Home != "" {
		node = p.Home
	}
	return "add a disk with " + p.dfs.addDisk(node, "DIR")
}

// hasShards reports whether some data has parity. That may differ from the settings during a conversion.
func (p pool) hasShards() bool { return len(p.Layouts) > 0 && p.Layouts[0].Data > 1 }

// lacksNodes reports whether the widest layout has more shards than there are nodes that can take one. A further disk
// in one of those nodes does not complete that layout.
func (p pool) lacksNodes() bool {
	nodes := p.countNodes(func(n report.Node) bool { return n.Up && takesData(n) })
	return !report.ReliesOnDisks(p.Pool) && p.hasShards() && nodes < p.Layouts[0].Data+p.Copies-1
}

func takesData(n report.Node) bool {
	return slices.ContainsFunc(n.Disks, func(d report.Disk) bool { return d.State == report.OK || d.State == report.Full })
}

// storageNodes counts the pool's nodes that are no members.
func (p pool) storageNodes() int {
	return p.countNodes(func(n report.Node) bool { return p.members.WithID(n.ID) == nil })
}

func (p pool) countNodes(match func(report.Node) bool) (count int) {
	if p.Pool == nil {
		return 0
	}
	for _, n := range p.Nodes {
		if match(n) {
			count++
		}
	}
	return count
}

func (p pool) warnings() []Warning {
	if !p.isKnown() {
		return nil
	}
	return slices.Concat(slowPoolDisks(p.Nodes, p.dfs), p.unerased(), p.narrowing())
}

// narrowing names the cheap remedy first. A returning or new disk writes a small part of what narrowing does.
func (p pool) narrowing() []Warning {
	if p.Work.AwaitDiskBytes == 0 {
		return nil
	}
	cause := "no disk can take the missing shards of " + parse.SizeText(p.Work.AwaitDiskBytes)
	next := "bring back or replace the disk that had them"
	if p.hasLocked() {
		next = "unlock the node or the disk that has them"
	}
	domains := "nodes"
	if p.Home != "" {
		domains = "disks"
	}
	next += "; to rewrite that data for fewer " + domains + " now, run: " + p.dfs.Line("pool narrow")
	if p.Work.NarrowStartsInSeconds > 0 {
		cause += ", so narrowing starts to rewrite that data in " + spanText(p.Work.NarrowStartsInSeconds)
		next += "; to wait longer, run: " + p.dfs.Line("pool narrow --in 14d")
	}
	if p.hasSilentMember() && !p.hasLocked() { // the verdict has the remedy
		next = "bring the node back, or see " + p.dfs.Line("pool status")
	}
	return []Warning{{Kind: WarnNarrowing, Cause: cause, Next: next}}
}
