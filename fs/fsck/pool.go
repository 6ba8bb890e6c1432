package fsck

import (
	"context"
	"hash/maphash"

	"dfs/fs/layout"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// PoolOptions say what the maps are compared with.
type PoolOptions struct {
	// Table is the pool's table, at ViewIndex or later. Nil: check only the maps themselves.
	Table *table.Table
	// The log indexes of the checked blocks and of Table. A segment that changed between them gets fewer checks.
	ViewIndex, TableIndex uint64
	// Disks may be nil.
	Disks PoolDisks
}

// PoolDisks are the copies of the pool's segments, as they are now. They must be safe for concurrent use.
type PoolDisks interface {
	pool.Inspector
	// Locate returns the leader's current segment, or nil, and one location for each of its copies.
	Locate(ctx context.Context, segment slot.SegmentID) (*table.Segment, []pool.Location, error)
	// Probe reads blocks, and returns those that every copy lacks. A copy that does not work is an error.
	Probe(ctx context.Context, copies []pool.Location, blocks slot.Info) (slot.Mask, error)
}

// poolCheck compares the pointers with the table, and the table with the disks.
type poolCheck struct {
	PoolOptions
	c           *checker
	seed        maphash.Seed
	used        map[slot.SegmentID]*usage
	zeros       uint64
	damagedMaps map[uint64]bool // by inode
	silent      silentDisks
}

// usage sums up the pointers to one segment.
type usage struct {
	slots  [slot.SetBytesMax]byte
	blocks uint64 // stored
	owners uint64 // the sum of the slots' fingerprints
}

func newPoolCheck(c *checker) *poolCheck {
	return &poolCheck{PoolOptions: c.o.Pool, c: c, seed: maphash.MakeSeed(),
		used: map[slot.SegmentID]*usage{}, damagedMaps: map[uint64]bool{}}
}

// fingerprint hashes what a pointer and a disk must agree on.
func (k *poolCheck) fingerprint(n int, owner slot.Owner, stored int) uint64 {
	return maphash.Comparable(k.seed, [...]uint64{uint64(n), owner.Ino, owner.Piece, uint64(stored)})
}

// unchanged reports whether the table shows the segment as it was in the checked view.
func (k *poolCheck) unchanged(s *table.Segment) bool {
	return k.TableIndex == k.ViewIndex || s.Changed <= k.ViewIndex
}

func (k *poolCheck) usageOf(segment slot.SegmentID) *usage {
	if u := k.used[segment]; u != nil {
		return u
	}
	return &usage{}
}

// pointer counts a pointer, and compares it with the table.
func (k *poolCheck) pointer(owner slot.Owner, p filemap.Pointer) {
	if k.zeros += uint64(p.Zeros.Count()); p.Mask == 0 {
		return
	}
	u, bit := k.usageOf(p.Segment), byte(1)<<(p.Slot%8)
	fault := k.stateFault(p.Ref)
	if k.lostInRecovery(p.Ref) {
		k.c.repairs.add(Repair{Action: ForgetSlot, Ino: owner.Ino, Slot: slot.Info{Ref: p.Ref, Owner: owner, Mask: p.Mask}})
	}
	if u.slots[p.Slot/8]&bit != 0 {
		fault = "used by another piece too"
	}
	if fault != "" {
		k.c.problem(BadPointer, owner.Ino, "piece %d points to slot %v, which is %s", owner.Piece, p.Ref, fault)
		return
	}
	k.used[p.Segment] = u
	u.slots[p.Slot/8] |= bit
	u.blocks += uint64(p.Stored)
	u.owners += k.fingerprint(p.Slot, owner, p.Stored)
}

// lostInRecovery reports whether a recovered table lacks a slot. Without a recovery, this member's table may be at fault.
func (k *poolCheck) lostInRecovery(ref slot.Ref) bool {
	if k.Table == nil || !k.Table.Recovered {
		return false
	}
	s := k.Table.Segment(ref.Segment)
	return s == nil || !s.Held().Has(ref.Slot)
}

// stateFault says why the view must not point to a slot. No slot is freed while a snapshot points to it.
func (k *poolCheck) stateFault(ref slot.Ref) string {
	if k.Table == nil {
		return ""
	}
	switch s := k.Table.Segment(ref.Segment); {
	case s == nil || s.Free.Has(ref.Slot):
		return "free"
	case ref.Slot >= s.Next || s.Granted.Has(ref.Slot):
		return "not adopted"
	case s.Dropped.Has(ref.Slot) && k.unchanged(s):
		return "dropped"
	}
	return ""
}

// leaked returns the slots that were live in the view, and to which nothing points. Only a restore from a snapshot
// gives such a slot a pointer, so the repair reads the pointer again.
func (k *poolCheck) leaked(s *table.Segment) slot.Set {
	if !k.unchanged(s) {
		return ""
	}
	return s.Held().Minus(s.Dropped).Minus(slot.SetFrom(k.usageOf(s.ID).slots[:]))
}

// segments is the step that follows the scan of the maps.
func (k *poolCheck) segments() error {
	if k.Table == nil {
		return nil
	}
	// An old store has no other problem, and a client resumes a recovered pool that has none.
	if k.Table.StoreIsOld() {
		k.c.problem(OldStore, 0, "%s; see dfs status", report.OldStore)
	} else {
		k.c.rep.PoolRecovered = k.Table.Recovered
	}
	for _, s := range k.Table.Segments {
		if leaked := k.leaked(s); leaked != "" {
			k.c.problem(LeakedSlots, 0, "segment %v has %d live slots to which nothing points", s.ID, leaked.Count())
		} else if blocks := k.usageOf(s.ID).blocks; k.unchanged(s) && blocks != s.LiveBlocks {
			k.c.problem(UsedCount, 0, "segment %v counts %d live blocks, but its pointers have %d", s.ID, s.LiveBlocks, blocks)
		}
	}
	if k.TableIndex == k.ViewIndex && k.zeros != k.Table.Zeros && len(k.damagedMaps) == 0 {
		k.c.problem(UsedCount, 0, "the pool counts %d blocks of allocated zeros, but the maps have %d", k.Table.Zeros, k.zeros)
		k.c.repairs.add(Repair{Action: AdjustZeros, Ino: layout.RootIno, Links: int64(k.zeros - k.Table.Zeros)})
	}
	if k.Disks != nil {
		return k.copies()
	}
	if len(k.Table.Segments) > 0 {
		k.c.rep.Skipped = append(k.c.rep.Skipped, "the pool's disks")
	}
	return nil
}
