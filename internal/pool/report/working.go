package report

import "slices"

// Readable reports whether a disk in this state serves its copies.
func (s DiskState) Readable() bool { return s == OK || s == Full || s == Draining || s == Drained }

// WorkingNodes counts the nodes with a disk that takes new data, or would if it had room.
func (p *Pool) WorkingNodes() (count int) {
	for _, n := range p.Nodes {
		if slices.ContainsFunc(n.Disks, func(d Disk) bool { return d.State == OK || d.State == Full }) {
			count++
		}
	}
	return count
}
