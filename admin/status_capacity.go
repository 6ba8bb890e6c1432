package admin

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"dfs/internal/base/hostfile/diskspace"
	"dfs/internal/base/parse"
	"dfs/internal/base/room"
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

// room returns the capacity that the disk of a node allows, or an estimate for release 0.3. The node must have replied.
func (n *Node) room() uint64 {
	if disk := n.Details.Disk; disk != nil {
		return disk.CapacityBytes
	}
	return diskspace.Capacity(n.Details.DeviceUsedBytes, n.Details.DeviceFreeBytes)
}

// grown returns a store with the capacity that it can reach on disks that it shares with the pool. Such a store grows
// before it comes under pressure, and is sure of half of the unused room.
func (s *Status) grown(store room.Store) room.Store {
	var now, most uint64 = math.MaxUint64, math.MaxUint64
	for _, n := range filter(s.Nodes, replies) {
		disk := n.Details.Disk
		if disk == nil {
			return store
		}
		now = min(now, disk.CapacityBytes/wal.BlockSize)
		most = min(most, disk.CapacityBytesMax/wal.BlockSize)
	}
	if followsDisks := store.Capacity >= now/10*9; followsDisks && most > now && !store.Pressure() {
		store.Capacity += (most - now) / 2
	}
	return store
}

// lacksRoom reports whether a member's disk cannot hold its data and its working room.
func lacksRoom(n Node) bool { return replies(n) && n.Details.Disk != nil && n.Details.Disk.Short }

// fullDisk describes a node that lacksRoom.
func (n *Node) fullDisk(kind WarningKind) Warning {
	return Warning{Kind: kind, Node: n.ID,
		Cause: fmt.Sprintf("the disk of node %s is full (other programs use %s)", n.ID,
			parse.SizeText(n.Details.Disk.OtherBytes)),
		Next: fmt.Sprintf("on node %s, free space on the disk of its data directory, or grow that disk", n.ID)}
}

// warnOfRoom is silent about a disk that the verdict reports.
func (s *Status) warnOfRoom(n Node) {
	d := n.Details
	switch {
	case slices.ContainsFunc(s.Shortages, func(w Warning) bool { return w.Node == n.ID }):
	case lacksRoom(n):
		s.Warnings = append(s.Warnings, n.fullDisk(WarnFilling))
	case d.Disk == nil && d.DeviceUsedBytes > 0 && d.DeviceFreeBytes < diskFreeBytesMin:
		s.warn(WarnFilling, n.ID, fmt.Sprintf("the disk of node %s has only %s free, and a node of its release stops "+
			"when its disk is full", n.ID, parse.SizeText(d.DeviceFreeBytes)),
			"free space on that disk, or move to a larger one with dfs node replace")
	}
}
