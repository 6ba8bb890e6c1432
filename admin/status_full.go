package admin

import (
	"fmt"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/parse"
	"dfs/internal/base/room"
	poolreport "dfs/internal/pool/report"
	"dfs/wal"
)

// The kinds of Status.Shortages.
const (
	ShortStore     WarningKind = "store_full"
	ShortPool      WarningKind = "pool_full"
	ShortNodes     WarningKind = "pool_down"
	ShortSnapshots WarningKind = "snapshots_full" // its Subject is "store" or "pool"
	ShortDisk      WarningKind = "disk_full"
)

// Space has the figures that df shows for the whole file system.
type Space struct {
	SizeBytes      uint64 `json:"size_bytes"`
	UsedBytes      uint64 `json:"used_bytes"`
	AvailableBytes uint64 `json:"available_bytes"` // for large files
}

const (
	fullRemedy      = "remove files, raise --capacity, or move to larger disks with dfs node replace"
	snapshotsRemedy = "remove snapshots (see dfs snapshot ls), "
	disksBackRemedy = "bring back what dfs disk ls shows as out of use, or "
	largeWritesFail = ", so writes of large files fail with ENOSPC"
)

// account returns the figures by which the mounts admit writes. The status must have a leader.
func (s *Status) account() room.Account {
	store := room.Store{Capacity: s.Leader.Space.CapacityBlocks, Used: s.Leader.Space.UsedBlocks}
	return room.Account{Store: store, Pool: poolreport.SpaceOf(s.Pool)}
}

// settled returns the account after the freeing that is under way, so that no advice asks for the same room twice.
func (s *Status) settled() room.Account {
	a := s.account()
	if s.holdings != nil {
		a.Store.Used = s.holdings.LiveStoreBlocks + blocksOf(s.holdings.Store)
	}
	a = afterFreeing(a, 0, a.Pool.Freeing)
	a.Pool.Freeing, a.Pool.Released = 0, 0
	return a
}

func afterFreeing(a room.Account, storeBlocks, poolBlocks uint64) room.Account {
	a.Store.Used -= min(a.Store.Used, storeBlocks)
	if a.Pool.Writable {
		a.Pool.Used -= min(a.Pool.Used, poolBlocks)
		a.Pool.Available += poolBlocks
	}
	return a
}

// judgeSpace sets Space, Full and Shortages.
func (s *Status) judgeSpace() {
	a := s.account()
	if a.Store.Capacity == 0 { // not measured yet
		return
	}
	if a.Pool.Enabled || !s.Leader.ActiveFeatures.Has(blockstore.FeaturePool) {
		df := a.DF()
		s.Space = &Space{SizeBytes: df.Size * wal.BlockSize, UsedBytes: (df.Size - df.Free) * wal.BlockSize,
			AvailableBytes: df.Available * wal.BlockSize}
	}
	s.Full = a.Full() != room.None
	if !s.Full {
		return
	}
	s.Shortages = s.fullParts(a)
	first := s.Shortages[0]
	if first.Kind == ShortDisk {
		return
	}
	if s.settled().Full() == room.None {
		for i := range s.Shortages {
			s.Shortages[i].Next = "wait a moment, because space is being freed"
		}
		return
	}
	h, chosen := s.helpfulRemoval()
	if chosen == nil {
		return
	}
	held := s.advise(ShortSnapshots, h, chosen)
	// Room in the store is no lasting cure for a pool that is full or down.
	stopgap := h.budget.Minor() || h.part == partStore && s.Shortages[len(s.Shortages)-1].Kind != ShortStore
	if stopgap || first.Kind == ShortPool && s.lacksDisks() {
		s.Shortages = append(s.Shortages, held)
		return
	}
	held.Cause = first.Cause + "; " + held.Cause
	s.Shortages = []Warning{held}
}

// lacksDisks reports whether the pool is smaller than usual, because some of its disks do not work.
func (s *Status) lacksDisks() bool {
	return s.knowsPool() && slices.ContainsFunc(s.Pool.Nodes, func(n poolreport.Node) bool {
		return slices.ContainsFunc(n.Disks, func(d poolreport.Disk) bool { return !d.State.Readable() })
	})
}

// fullParts lists at least one cause of a full account.
func (s *Status) fullParts(a room.Account) (parts []Warning) {
	part := a.Full()
	if storeAlone := (room.Account{Store: a.Store}); part == room.StoreFull || storeAlone.Full() != room.None {
		parts = s.fullStore()
	}
	if part != room.StoreFull {
		refusal := s.poolRefusal()
		refusal.Cause += largeWritesFail
		parts = append(parts, refusal)
	}
	return parts
}

func (s *Status) fullStore() (disks []Warning) {
	for _, n := range filter(s.Nodes, lacksRoom) {
		disk := n.fullDisk(ShortDisk)
		disk.Cause += ", so writes fail with ENOSPC"
		disks = append(disks, disk)
	}
	if len(disks) > 0 {
		return disks
	}
	cause := "the store is full, so writes fail with ENOSPC"
	if s.Pool != nil {
		cause += fmt.Sprintf("; pool disks do not enlarge the store, and node %s is the smallest voter", s.smallestVoter())
	}
	if n := s.member(s.LimitedBy); n != nil && replies(*n) && n.Details.Disk != nil {
		cause += fmt.Sprintf("; other programs use %s of the disk of node %s", parse.SizeText(n.Details.Disk.OtherBytes), n.ID)
	}
	return []Warning{{Kind: ShortStore, Cause: cause, Next: s.spaceRemedy(fullRemedy)}}
}

// poolRefusal explains a pool that takes no more data.
func (s *Status) poolRefusal() Warning {
	if !s.Pool.Writable {
		return Warning{Kind: ShortNodes, Cause: "too few nodes have a working pool disk",
			Next: disksBackRemedy + addDiskRemedy}
	}
	full := Warning{Kind: ShortPool, Cause: "the pool is full", Next: s.poolSpaceRemedy()}
	if s.Pool.Safety.DegradedSegments > 0 {
		full.Cause += " while copies are missing"
	}
	return full
}

func (s *Status) poolSpaceRemedy() string {
	if s.lacksDisks() {
		return disksBackRemedy + addDiskRemedy
	}
	if s.gainsRoom() {
		return "wait for the conversion to parity, which frees space (see: dfs pool status), or " + addDiskRemedy
	}
	return s.spaceRemedy("remove files, or " + addDiskRemedy)
}

// spaceRemedy completes advice on gaining space. Removing files frees nothing while a snapshot contains them.
func (s *Status) spaceRemedy(next string) string {
	switch {
	case s.Snapshots == nil || s.Snapshots.Count == 0:
		return next
	case s.holdings == nil:
		return snapshotsRemedy + next
	}
	return next + "; snapshots keep removed files, so ask dfs status afterwards which of them to remove"
}
