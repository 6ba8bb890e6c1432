package verdict

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/parse"
	"dfs/internal/space"
	"dfs/wal"
)

// capacityBytes returns the size of store that the disk of a replying node allows.
func (n Node) capacityBytes() uint64 {
	if disk := n.Details.Disk; disk != nil {
		return disk.CapacityBytes
	}
	return 0
}

func byCapacity(a, b Node) int { return cmp.Compare(a.capacityBytes(), b.capacityBytes()) }

// limitingNode returns the member whose disk limits the capacity, or "".
func limitingNode(members Nodes, leader *raftstore.Status) string {
	nodes := members.Replying().Filter(func(n Node) bool { return n.capacityBytes() > 0 })
	if leader == nil || len(nodes) == 0 {
		return ""
	}
	smallest := slices.MinFunc(nodes, byCapacity)
	least, most := smallest.capacityBytes(), slices.MaxFunc(nodes, byCapacity).capacityBytes()
	if !space.OneDiskLimits(leader.Space.CapacityBlocks*wal.BlockSize, least, most) {
		return ""
	}
	return smallest.ID
}

// smallestVoter returns the voter whose disk allows the smallest store, or "".
func smallestVoter(members Nodes) string {
	voters := members.Voters().Replying()
	if len(voters) == 0 {
		return ""
	}
	return slices.MinFunc(voters, byCapacity).ID
}

// grown returns a store with the capacity that it can reach on disks that the pool uses too.
func grown(store space.Store, members Nodes) space.Store {
	var now, most uint64 = math.MaxUint64, math.MaxUint64
	for _, n := range members.Replying() {
		disk := n.Details.Disk
		if disk == nil {
			return store
		}
		now = min(now, disk.CapacityBytes/wal.BlockSize)
		most = min(most, disk.CapacityBytesMax/wal.BlockSize)
	}
	return store.Grown(now, most)
}

// lacksRoom reports whether a member's disk is too small for its data and its working room.
func (n Node) lacksRoom() bool { return n.Replies() && n.Details.Disk != nil && n.Details.Disk.Short }

// fullDisk describes a node that lacksRoom.
func (n Node) fullDisk(kind WarningKind) Warning {
	return Warning{Kind: kind, Node: n.ID,
		Cause: fmt.Sprintf("the disk of node %s is full (other programs use %s)", n.ID,
			parse.SizeText(n.Details.Disk.OtherBytes)),
		Next: fmt.Sprintf("on node %s, free space on the disk of its data directory, or grow that disk", n.ID)}
}

// fillingDisk is silent about a disk that the shortages report.
func fillingDisk(n Node, shortages []Warning) []Warning {
	if n.lacksRoom() && !concerns(shortages, n.ID) {
		return []Warning{n.fullDisk(WarnFilling)}
	}
	return nil
}
