package standby

import (
	"cmp"
	"fmt"
	"slices"

	"dfs/blockstore/standbydir"
	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

// choose returns a preferred disk, or else the roomiest. Without one, it says why the first of them cannot take a standby.
func (pl *planner) choose(s *situation, disks []poolDisk) (_ *poolDisk, problem string) {
	rank := func(d poolDisk) int {
		hasFailed := pl.current != nil && pl.current.DiskID == d.ID && !pl.current.isObsolete()
		switch {
		case d.obstacle() != "":
			return 3
		case hasFailed:
			return 2
		case !s.isPreferred(d.ID):
			return 1
		}
		return 0
	}
	order := func(a, b poolDisk) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(b.freeBytes, a.freeBytes)) }
	for _, d := range slices.SortedStableFunc(slices.Values(disks), order) {
		reason := cmp.Or(d.obstacle(), d.shortage(pl.needsOnlyItsRoom(s, d)))
		if open := pl.open[d.ID]; reason == "" && open != nil && s.now.Before(open.retryAt) {
			reason = fmt.Sprintf("an attempt on %s has failed: %v", escape.ShellWord(d.Path), open.failure)
		}
		if reason == "" {
			return &d, ""
		}
		problem = cmp.Or(problem, reason)
	}
	return nil, cmp.Or(problem, "the node has no pool disk")
}

// isPreferred reports whether a disk is the owner's choice or, without a choice, an SSD.
func (s *situation) isPreferred(id slot.DiskID) bool {
	if s.choice.Disk != 0 {
		return id == s.choice.Disk
	}
	return s.disk(id).isSSD
}

// obstacle says why no standby should be on the disk, or returns "".
func (d poolDisk) obstacle() string {
	path := escape.ShellWord(d.Path)
	switch {
	case d.ID == 0:
		return "its disk has left the node"
	case d.Disk == nil:
		return path + " is out of use"
	case d.Draining:
		return path + " is draining"
	case d.SharesStoreDrive:
		return path + " is on the store's drive"
	case d.isExposed:
		return path + " is not encrypted, and the store is"
	}
	return ""
}

// shortage says why a new standby does not fit, or returns "". As a rule it leaves half of the free space, so that it
// never fills the pool.
func (d poolDisk) shortage(needsOnlyItsRoom bool) string {
	needed := standbydir.FreeFactor * d.roomBytes
	if needsOnlyItsRoom {
		needed = d.roomBytes
	}
	if d.freeBytes >= needed {
		return ""
	}
	return fmt.Sprintf("%s has %s free, and needs %s", escape.ShellWord(d.Path), parse.SizeText(d.freeBytes), parse.SizeText(needed))
}

// needsOnlyItsRoom reports whether a new standby may take more than half of a disk's free space. It may if writers would
// soon fail otherwise, or if it takes the place of a broken one on that disk.
func (pl *planner) needsOnlyItsRoom(s *situation, d poolDisk) bool {
	c := pl.current
	replacesBroken := c != nil && c.DiskID == d.ID && (c.isObsolete() || c.problem != nil)
	return d.ID == s.choice.Disk || replacesBroken || s.hasOutgrown(c)
}

// Candidate is a disk that is about to join the pool of a lone box.
type Candidate struct {
	SizeBytes, FreeBytes    uint64 // the second is what the pool may use
	IsSSD, SharesStoreDrive bool
	Protection              vault.State
}

// Foresee returns the index of the disk that will get the first standby, or -1, and the room that the standby takes there.
func Foresee(storeBytes uint64, store vault.State, candidates []Candidate) (index int, roomBytes uint64) {
	s := new(situation)
	for i, d := range candidates {
		s.disks = append(s.disks, poolDisk{
			ID: slot.DiskID(i + 1), Disk: new(disk.Disk), SharesStoreDrive: d.SharesStoreDrive,
			freeBytes: d.FreeBytes, roomBytes: standbydir.RoomBytes(storeBytes, d.SizeBytes),
			isSSD: d.IsSSD, isExposed: isExposed(d.Protection, store)})
	}
	p, _ := new(planner).choose(s, s.disks)
	if p == nil {
		return -1, 0
	}
	return int(p.ID) - 1, p.roomBytes
}
