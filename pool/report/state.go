package report

import (
	"fmt"
	"slices"
	"strings"
)

// Readable reports whether a disk in this state serves its copies.
func (s DiskState) Readable() bool { return s == OK || s == Full || s == Draining || s == Drained }

// StateText returns the disk's state for people, which includes whether the disk is slow or waiting.
func (d Disk) StateText() string {
	switch {
	case d.Waiting:
		return "waiting"
	case !d.Slow:
		return string(d.State)
	case d.State == OK:
		return "slow"
	}
	return string(d.State) + ",slow"
}

// ReliesOnDisks reports whether some data is meant to survive only dead disks, and not the loss of a node.
func ReliesOnDisks(p *Pool) bool { return p != nil && (p.Home != "" || p.Switching) }

// GrowCommand returns the arguments of dfs that spread a pool with a Home across all nodes that have disks.
func GrowCommand(p *Pool) string {
	const command = "pool set --across boxes"
	nodes := 0
	for _, n := range p.Nodes {
		if slices.ContainsFunc(n.Disks, func(d Disk) bool { return d.State == OK || d.State == Full }) {
			nodes++
		}
	}
	switch {
	case nodes >= p.Copies || nodes < 2:
		return command
	case p.Parity > 0:
		return fmt.Sprintf("%s --parity %d", command, nodes-1)
	}
	return fmt.Sprintf("%s --copies %d", command, nodes)
}

// WaitingNodes returns the ids of the nodes with a Waiting disk.
func WaitingNodes(p *Pool) (ids []string) {
	for _, n := range p.Nodes {
		if slices.ContainsFunc(n.Disks, func(d Disk) bool { return d.Waiting }) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Hardware returns what is known of the drive's model and serial number, or "".
func (d Disk) Hardware() string {
	var parts []string
	if d.Model != "" {
		parts = append(parts, "model "+d.Model)
	}
	if d.Serial != "" {
		parts = append(parts, "serial "+d.Serial)
	}
	return strings.Join(parts, ", ")
}

// Name returns the layout for people, such as "2 copies" or "4 data + 2 parity".
func (l Layout) Name() string {
	switch {
	case l.Absent > 0:
		return fmt.Sprintf("%d of the %d shards that a read needs", l.Data-l.Absent, l.Data)
	case l.Data > 1:
		return fmt.Sprintf("%d data + %d parity", l.Data, l.Spare)
	case l.Spare == 0:
		return "1 copy"
	}
	return fmt.Sprintf("%d copies", 1+l.Spare)
}
