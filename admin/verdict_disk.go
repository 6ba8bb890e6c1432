package admin

import (
	"fmt"
	"strings"

	"dfs/internal/base/escape"
	poolreport "dfs/internal/pool/report"
)

// diskCommands words the commands for the disks of one node.
type diskCommands struct {
	node  string
	seeds string // "" if the commands find the cluster in the machine's configuration
}

func (s *Status) diskCommands(node, seeds string) diskCommands {
	if s.usesTLS() {
		return diskCommands{node: node}
	}
	return diskCommands{node: node, seeds: seeds}
}

func (c diskCommands) forget(d poolreport.Disk) string {
	if c.seeds == "" {
		return "dfs disk forget " + d.ID
	}
	return fmt.Sprintf("dfs disk forget %s -c %s", d.ID, escape.ShellWord(c.seeds))
}

func (c diskCommands) add(disks ...poolreport.Disk) string {
	var commands []string
	for _, d := range disks {
		command := "dfs disk add " + escape.ShellWord(d.Path)
		if c.seeds != "" {
			command += fmt.Sprintf(" --node %s -c %s", c.node, escape.ShellWord(c.seeds))
		}
		commands = append(commands, command)
	}
	return fmt.Sprintf("on %s, run: %s", c.node, strings.Join(commands, " && "))
}

// judgeDisk names the disk's path last, because the console hides a text from its first path on.
func (s *Status) judgeDisk(n poolreport.Node, d poolreport.Disk, commands diskCommands) {
	replace := fmt.Sprintf("to replace it, run %s, mount a new disk in its place, and %s",
		commands.forget(d), commands.add(d))
	var trouble, next string
	switch {
	case d.State.Readable():
		return
	case d.State == poolreport.Refused:
		trouble = "is a clone, or belongs to another node or cluster"
		next = fmt.Sprintf("see why with dfs disk ls, and do not erase it while data is lacking; "+
			"to do without it, run %s; to use it %s", commands.forget(d), commands.add(d))
	case isReplaced(n, d):
		trouble, next = "has been replaced", "if it is gone for good, run: "+commands.forget(d)
	case d.UnknownToNode:
		trouble, next = "is not known to that node", "mount it, and "+commands.add(d)
	case d.State == poolreport.Failed:
		trouble, next = "has failed", "check it (dmesg); "+replace
	case d.State == poolreport.Hanging:
		trouble, next = "hangs", "check it and its cable (dmesg); "+replace
	default:
		trouble, next = "is missing", "mount it again; "+replace
	}
	if hardware := d.Hardware(); hardware != "" {
		trouble += " (" + escape.Name(hardware) + ")"
	}
	s.fault(Warning{Kind: FaultDisk, Node: n.ID, Subject: d.ID, Next: next,
		Cause: fmt.Sprintf("disk %s of node %s %s", d.ID, n.ID, trouble)})
}

// isReplaced reports whether another disk works at the path of d.
func isReplaced(n poolreport.Node, d poolreport.Disk) bool {
	for _, other := range n.Disks {
		if other.Path == d.Path && other.ID != d.ID && other.State.Readable() {
			return true
		}
	}
	return false
}
