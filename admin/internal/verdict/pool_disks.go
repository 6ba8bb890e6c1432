package verdict

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

// silentNode is the fault of a node whose disks the leader does not hear of.
func (p pool) silentNode(n report.Node, probed links) Warning {
	if p.members.WithID(n.ID) != nil {
		return Warning{Kind: FaultNode, Node: n.ID, Cause: fmt.Sprintf("node %s does not report on its disks", n.ID),
			Next: "if its data directory is new, mount its disks, and " + addAgain(n.ID, p.dfs, n.Disks...)}
	}
	ifGone := "if it is gone for good"
	if p.lacksNodes() {
		ifGone += ", add a node with a disk to take its shards, and then"
	}
	return Warning{Kind: FaultNode, Node: n.ID,
		Cause: fmt.Sprintf("storage node %s has been silent for %s", n.ID, spanText(n.SilentSeconds)),
		Next: fmt.Sprintf("start node %s%s; %s: %s", n.ID, ifRunning(probed, Node{Address: n.Address}),
			ifGone, p.dfs.Line("node remove "+n.ID))}
}

// addAgain says how to give a node the directories of these disks.
func addAgain(node string, dfs Commands, disks ...report.Disk) string {
	var commands []string
	for _, d := range disks {
		commands = append(commands, dfs.addDisk(node, d.Path))
	}
	return fmt.Sprintf("on %s, run: %s", node, strings.Join(commands, " && "))
}

// diskFaults lists the disks of a running node that do not work.
func diskFaults(n report.Node, dfs Commands) (faults []Warning) {
	for _, d := range n.Disks {
		forget, add := dfs.Line("disk forget "+d.ID), addAgain(n.ID, dfs, d)
		replace := fmt.Sprintf("to replace it, run %s, mount a new disk in its place, and %s", forget, add)
		isSuccessor := func(other report.Disk) bool {
			return other.Path == d.Path && other.ID != d.ID && other.State.Readable()
		}
		var trouble, next string
		switch {
		case d.State.Readable():
			continue
		case d.State == report.Locked:
			trouble = "is locked"
			next = fmt.Sprintf("its node gets the key from the leader within seconds; if this lasts, see why with %s, "+
				"or on %s, run: dfs unlock %s", dfs.Line("disk ls"), n.ID, escape.ShellWord(d.Path))
		case d.State == report.Refused:
			trouble = "is a clone, or belongs to another node or cluster"
			next = fmt.Sprintf("see why with %s, and do not erase it while data is lacking; "+
				"to do without it, run %s; to use it %s", dfs.Line("disk ls"), forget, add)
		case slices.ContainsFunc(n.Disks, isSuccessor):
			trouble, next = "has been replaced", "if it is gone for good, run: "+forget
		case d.UnknownToNode:
			trouble, next = "is not known to that node", "mount it, and "+add
		case d.State == report.Failed:
			trouble, next = "has failed", "check it (dmesg); "+replace
		case d.State == report.Hanging:
			trouble, next = "hangs", "check it and its cable (dmesg); "+replace
		default:
			trouble, next = "is missing", "mount it again; "+replace
		}
		if hardware := d.Hardware(); hardware != "" {
			trouble += " (" + escape.Name(hardware) + ")"
		}
		faults = append(faults, Warning{Kind: FaultDisk, Node: n.ID, Subject: d.ID, Next: next,
			Cause: fmt.Sprintf("disk %s of node %s %s", d.ID, n.ID, trouble)})
	}
	return faults
}

func slowPoolDisks(nodes []report.Node, dfs Commands) (warnings []Warning) {
	for _, n := range nodes {
		for _, d := range n.Disks {
			if d.Slow {
				warnings = append(warnings, Warning{Kind: WarnSlowDisk, Node: n.ID, Subject: d.ID,
					Cause: fmt.Sprintf("disk %s of node %s is slow: it writes %s/s, so new data avoids it where possible",
						d.ID, n.ID, parse.SizeText(d.WriteBytesPerSecond)),
					Next: fmt.Sprintf("look for other load or errors on that disk (iostat -x, dmesg, smartctl); to replace it, "+
						"add a new disk to node %s, and then run: %s", n.ID, dfs.Line("disk drain "+d.ID))})
			}
		}
	}
	return warnings
}

// unerased has one warning for each node that lacks the members' agreement to erase some data.
func (p pool) unerased() (warnings []Warning) {
	if p.isStoreOld() {
		return nil
	}
	for _, n := range p.Nodes {
		if i := slices.IndexFunc(n.Disks, func(d report.Disk) bool { return d.EraseProblem != "" }); i >= 0 {
			warnings = append(warnings, Warning{Kind: WarnUnerased, Node: n.ID,
				Cause: fmt.Sprintf("node %s does not erase some data: %s", n.ID, escape.FirstLine(n.Disks[i].EraseProblem)),
				Next: fmt.Sprintf("make sure that node %s reaches all members, and run %s; if that finds no difference, "+
					"restart node %[1]s", n.ID, p.dfs.Line("compare"))})
		}
	}
	return warnings
}

// lacksDisks reports whether the pool is smaller than usual, because some of its disks do not work.
func (p pool) lacksDisks() bool {
	return p.isKnown() && slices.ContainsFunc(p.Nodes, func(n report.Node) bool {
		return slices.ContainsFunc(n.Disks, func(d report.Disk) bool { return !d.State.Readable() })
	})
}

// hasLocked reports whether a disk is locked, or the member that has it.
func (p pool) hasLocked() bool {
	return slices.ContainsFunc(p.Nodes, func(n report.Node) bool {
		return p.members.In(StateLocked).WithID(n.ID) != nil ||
			slices.ContainsFunc(n.Disks, func(d report.Disk) bool { return d.State == report.Locked })
	})
}
