package verdict

import (
	"fmt"

	"dfs/internal/base/parse"
	"dfs/internal/space"
)

// shortages says why writes fail with ENOSPC, or returns nil.
func (s spaceView) shortages() []Warning {
	if isMeasured := s.current.Store.Capacity > 0; !isMeasured || s.current.Full() == space.None {
		return nil
	}
	shortages := s.fullParts()
	first, last := shortages[0], shortages[len(shortages)-1]
	if first.Kind == ShortDisk {
		return shortages
	}
	if s.settled.Full() == space.None {
		for i := range shortages {
			shortages[i].Next = "wait a moment, because space is being freed"
		}
		return shortages
	}
	held, chosen := s.helpfulRemoval()
	if chosen == nil {
		return shortages
	}
	snapshots := held.advise(ShortSnapshots, chosen)
	// Room in the store is no lasting cure for a pool that is full or down.
	stopgap := held.limit.FilesFill() || held.part == partStore && last.Kind != ShortStore
	if stopgap || first.Kind == ShortPool && s.pool.lacksDisks() {
		return append(shortages, snapshots)
	}
	snapshots.Cause = first.Cause + "; " + snapshots.Cause
	return []Warning{snapshots}
}

// fullParts lists at least one cause of a full cluster, the store's first.
func (s spaceView) fullParts() (parts []Warning) {
	part := s.current.Full()
	if storeAlone := (space.Cluster{Store: s.current.Store}); part == space.StoreFull || storeAlone.Full() != space.None {
		parts = s.fullStore()
	}
	if part != space.StoreFull {
		refusal := s.poolRefusal()
		refusal.Cause += ", so writes of large files fail with ENOSPC"
		parts = append(parts, refusal)
	}
	return parts
}

func (s spaceView) fullStore() (disks []Warning) {
	members := s.figures.Members
	for _, n := range members.Filter(Node.lacksRoom) {
		disk := n.fullDisk(ShortDisk)
		disk.Cause += ", so writes fail with ENOSPC"
		disks = append(disks, disk)
	}
	if len(disks) > 0 {
		return disks
	}
	cause := "the store is full, so writes fail with ENOSPC"
	if s.isLimitedByStandby() {
		cause += "; the store cannot grow beyond the room on its standby's disk"
	} else if s.figures.Pool != nil {
		cause += fmt.Sprintf("; pool disks do not enlarge the store, and node %s is the smallest voter", smallestVoter(members))
	}
	if n := members.Replying().WithID(limitingNode(members, s.figures.Leader)); n != nil && n.Details.Disk != nil {
		cause += fmt.Sprintf("; other programs use %s of the disk of node %s", parse.SizeText(n.Details.Disk.OtherBytes), n.ID)
	}
	return []Warning{{Kind: ShortStore, Cause: cause, Next: s.storeRemedy()}}
}

// poolRefusal explains a pool that takes no more data.
func (s spaceView) poolRefusal() Warning {
	if !s.pool.Writable {
		cause := "too few nodes have a working pool disk"
		if s.pool.Home != "" {
			cause = "node " + s.pool.Home + " has too few working pool disks"
		}
		return Warning{Kind: ShortNodes, Cause: cause, Next: s.disksBackRemedy()}
	}
	full := Warning{Kind: ShortPool, Cause: "the pool is full", Next: s.poolRemedy()}
	if s.pool.Safety.DegradedSegments > 0 {
		full.Cause += " while copies are missing"
	}
	return full
}

func (s spaceView) isLimitedByStandby() bool {
	return s.figures.Pool != nil && s.figures.Pool.StandbyLimitsStore
}

func (s spaceView) storeRemedy() string {
	if s.isLimitedByStandby() {
		return s.withSnapshots("remove files, or " + s.pool.addDiskRemedy())
	}
	return s.withSnapshots("remove files, raise --capacity, or move to larger disks with dfs node replace")
}

func (s spaceView) poolRemedy() string {
	p := s.pool
	isConverting := p.Parity > 0 && p.Work.ConvertBytes > 0 && p.Work.ConvertWaits == "" && !p.Switching
	isWidening := isConverting && p.Safety.DegradedSegments == 0 && !p.lacksNodes() // a loss or a drain narrows
	switch {
	case p.lacksDisks():
		return s.disksBackRemedy()
	case isWidening:
		return "wait for the conversion to parity, which frees space (see: " + p.dfs.Line("pool status") + "), or " +
			p.addDiskRemedy()
	}
	return s.withSnapshots("remove files, or " + p.addDiskRemedy())
}

func (s spaceView) disksBackRemedy() string {
	return "bring back what " + s.pool.dfs.Line("disk ls") + " shows as out of use, or " + s.pool.addDiskRemedy()
}

// withSnapshots completes advice on gaining space. Removing files frees nothing while a snapshot contains them.
func (s spaceView) withSnapshots(next string) string {
	switch f := s.figures; {
	case f.Snapshots.GetCount() == 0:
		return next
	case f.Holdings == nil:
		return "remove snapshots (see " + f.Commands.Line("snapshot ls") + "), " + next + "; " +
			f.Commands.beforeRemoval("NAME")
	}
	return next + "; snapshots keep removed files, so ask dfs status afterwards which of them to remove"
}
