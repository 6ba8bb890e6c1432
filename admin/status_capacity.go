package admin

import (
	"cmp"
	"slices"

	"dfs/internal/base/hostfile/diskspace"
	"dfs/wal"
)

// limitingNode returns the id for Status.LimitedBy. Figures within a tenth of each other count as equal.
func (s *Status) limitingNode() string {
	nodes := filter(s.Nodes, func(n Node) bool { return replies(n) && n.room() > 0 })
	if s.Leader == nil || len(nodes) == 0 {
		return ""
	}
	slices.SortStableFunc(nodes, func(a, b Node) int { return cmp.Compare(a.room(), b.room()) })
	least, most := nodes[0].room(), nodes[len(nodes)-1].room()
	if least >= most/10*9 || s.Leader.Space.CapacityBlocks*wal.BlockSize < least/4*3 {
		return "" // a capacity far below the estimate comes from --capacity or from a silent node
	}
	return nodes[0].ID
}

// room estimates the capacity that the disk of a node allows. The node must have replied.
func (n *Node) room() uint64 {
	return diskspace.Capacity(n.Details.DeviceUsedBytes, n.Details.DeviceFreeBytes)
}
