package fsck

import (
	"context"
	"slices"
	"syscall"
	"testing"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const inoPooled = 40

// pooledImage has a file with two slots on two disks. It is checked at index 10, with the table of index 20.
type pooledImage struct {
	*image
	segment  *table.Segment
	now      []*table.Segment            // the leader's next replies; the last one is repeated
	disks    map[slot.DiskID][]slot.Info // a disk that is not here is unreachable
	rotten   slot.Mask
	repaired slot.DiskID // has even the rotten blocks
}

func pieceInfo(n int) slot.Info {
	return slot.Info{Segment: 1, Slot: n, Ino: inoPooled, Piece: uint64(n), Mask: 0b1111}
}

func newPooledImage(t *testing.T) *pooledImage {
	m := &pooledImage{image: newImage(t), rotten: slot.Full, disks: map[slot.DiskID][]slot.Info{},
		segment: &table.Segment{ID: 1, Next: 2, LiveBlocks: 8, Changed: 5, Copies: []table.Copy{{Disk: 1}, {Disk: 2}}}}
	m.now = []*table.Segment{m.segment}
	m.hold(pieceInfo(0), pieceInfo(1))
	m.file(inoSub, inoPooled, "film", syscall.S_IFREG, 1<<20, 0, 64)
	m.blocks[layout.DataAddr(inoPooled, filemap.Base)] = make([]byte, slot.BlockSize)
	m.point(0, 0, 0b1110)
	m.point(1, 1, 0b1110)
	m.change(inoPooled, func(in *layout.Inode) { in.Flags, in.MapPages, in.Pooled, in.Blocks = layout.FlagMapped, 1, 8, 11 })
	return m
}

func (m *pooledImage) page() []byte { return m.blocks[layout.DataAddr(inoPooled, filemap.Base)] }

func (m *pooledImage) point(piece, to int, mask slot.Mask) {
	filemap.Set(m.page(), pieceInfo(piece).Owner, filemap.Pointer{Ref: pieceInfo(to).Ref, Stored: 4, Mask: mask, Zeros: 1 << 9})
}

func (m *pooledImage) hold(slots ...slot.Info) { m.disks[1], m.disks[2] = slots, slots }

func (m *pooledImage) adoptThird() {
	m.segment.Next, m.segment.LiveBlocks = 3, 12
	m.hold(pieceInfo(0), pieceInfo(1), pieceInfo(2))
}

// stripe gives the segment two data shards and one of parity, on the disks 1 to 3.
func (m *pooledImage) stripe() {
	m.segment.Copies = nil
	for index := range 3 {
		disk := slot.DiskID(1 + index)
		m.segment.Copies = append(m.segment.Copies, table.Copy{Disk: disk, Shard: slot.ShardOf(2, index)})
		m.disks[disk] = m.disks[1]
	}
}

// stripeWithRot is stripe with damage in slot 1 of each shard.
func (m *pooledImage) stripeWithRot(lost slot.Mask) {
	m.stripe()
	m.rotten = lost
	for i := range m.segment.Copies {
		m.segment.Copies[i].Missing = slot.SetOf(1)
	}
}

// meanwhile changes the segment while its copies are asked.
func (m *pooledImage) meanwhile(change func(*table.Segment)) {
	next := *m.segment
	change(&next)
	m.now = append(m.now, &next)
}

func (m *pooledImage) Locate(context.Context, slot.SegmentID) (s *table.Segment, copies []pool.Location, _ error) {
	if s = m.now[0]; len(m.now) > 1 {
		m.now = m.now[1:]
	}
	for _, c := range s.Copies {
		copies = append(copies, pool.Location{Disk: c.Disk, Shard: c.Shard})
	}
	return s, copies, nil
}

func (m *pooledImage) Summary(_ context.Context, at pool.Location, _ slot.SegmentID) ([]slot.Info, error) {
	if list, ok := m.disks[at.Disk]; ok {
		return list, nil
	}
	return nil, errors.New(errors.KindUnavailable, "no reply")
}

func (m *pooledImage) Probe(_ context.Context, copies []pool.Location, blocks slot.Info) (slot.Mask, error) {
	if slices.ContainsFunc(copies, func(at pool.Location) bool { return at.Disk == m.repaired }) {
		return 0, nil
	}
	return blocks.Mask & m.rotten, nil
}

func slotRepair(a Action, n int, mask slot.Mask) []Repair {
	info := pieceInfo(n)
	info.Mask = mask
	return []Repair{{Action: a, Ino: inoPooled, Slot: info}}
}

var poolCases = map[string]struct {
	change   func(*pooledImage)
	problems []Kind
	repairs  []Repair
}{
	"sound":         {change: func(*pooledImage) {}},
	"adopted later": {change: func(m *pooledImage) { m.adoptThird(); m.segment.Changed = 11 }},
	"dropped later": {change: func(m *pooledImage) { m.segment.Dropped, m.segment.Changed = slot.SetOf(1), 11 }},
	"pending copy":  {change: func(m *pooledImage) { m.segment.Copies[0].Pending, m.disks[1] = true, nil }},
	"one disk away": {change: func(m *pooledImage) { delete(m.disks, 1) }},
	"freed meanwhile": {change: func(m *pooledImage) {
		m.segment.Next, m.segment.Dropped = 3, slot.SetOf(2)
		m.meanwhile(func(s *table.Segment) { s.Dropped, s.Free = "", s.Dropped })
	}},
	"moved meanwhile": {change: func(m *pooledImage) {
		m.disks[3] = m.disks[1]
		m.hold()
		m.meanwhile(func(s *table.Segment) { s.Copies = []table.Copy{{Disk: 3}} })
	}},
	"wrong count": {func(m *pooledImage) { m.point(0, 0, 0b110) }, []Kind{BlockCount},
		[]Repair{{Action: AcceptHoles, Ino: pieceInfo(0).Ino}}},
	"two places": {func(m *pooledImage) { m.point(1, 1, 0b111) }, []Kind{StoredTwice}, nil},
	"flipped bit": {func(m *pooledImage) { m.page()[9] ^= 1 }, []Kind{BadMap, LeakedSlots},
		[]Repair{{Action: CorrectPointers, Ino: pieceInfo(0).Ino}}},
	"damaged pointer": {func(m *pooledImage) { m.page()[9] ^= 3 }, []Kind{BadMap, LeakedSlots},
		[]Repair{{Action: ClearPointers, Ino: pieceInfo(0).Ino}}},
	"swapped":         {func(m *pooledImage) { m.point(0, 1, 0b1110); m.point(1, 0, 0b1110) }, []Kind{BadPointer}, nil},
	"free":            {func(m *pooledImage) { m.segment.Free, m.segment.Changed = slot.SetOf(1), 11 }, []Kind{BadPointer}, nil},
	"dropped":         {func(m *pooledImage) { m.segment.Dropped, m.segment.LiveBlocks = slot.SetOf(1), 4 }, []Kind{BadPointer}, nil},
	"not adopted":     {func(m *pooledImage) { m.segment.Granted, m.segment.LiveBlocks = slot.SetOf(1), 4 }, []Kind{BadPointer}, nil},
	"segment's count": {func(m *pooledImage) { m.segment.LiveBlocks++ }, []Kind{UsedCount}, nil},
	"leaked":          {(*pooledImage).adoptThird, []Kind{LeakedSlots}, slotRepair(DropSlot, 2, 0b1111)},
	"rolled back":     {func(m *pooledImage) { m.disks[2] = nil }, []Kind{ShortCopy}, nil},
	"lost":            {func(m *pooledImage) { m.hold(pieceInfo(0)) }, []Kind{LostData, ShortCopy}, slotRepair(PunchLost, 1, 0b1110)},
	"unreachable":     {func(m *pooledImage) { m.hold(); delete(m.disks, 1) }, []Kind{UnreachableData, ShortCopy}, nil},
	"one rotten block": {func(m *pooledImage) {
		m.segment.Copies[0].Missing, m.segment.Copies[1].Missing, m.rotten = slot.SetOf(1), slot.SetOf(1), 0b100
	}, []Kind{LostData}, slotRepair(PunchLost, 1, 0b100)},

	"shards":         {change: (*pooledImage).stripe},
	"one shard away": {change: func(m *pooledImage) { m.stripe(); delete(m.disks, 1) }},
	"shards lack different slots": {func(m *pooledImage) {
		m.stripe()
		m.disks[1], m.disks[2] = m.disks[3][:1], m.disks[3][1:]
	}, []Kind{ShortCopy}, nil},
	"one shard is left": {func(m *pooledImage) { m.stripe(); m.hold(pieceInfo(0)); m.rotten = 0b1010 },
		[]Kind{LostData, ShortCopy}, slotRepair(PunchLost, 1, 0b1010)},
	"one shard is left, and one away": {func(m *pooledImage) { m.stripe(); m.hold(); delete(m.disks, 1) },
		[]Kind{UnreachableData, ShortCopy}, nil},
	"twins are left": {func(m *pooledImage) {
		m.stripe()
		m.segment.Copies[1].Shard, m.disks[3] = m.segment.Copies[0].Shard, m.disks[3][:1]
	}, []Kind{LostData, ShortCopy}, slotRepair(PunchLost, 1, 0b1110)},
	"shards of two widths are left": {func(m *pooledImage) {
		m.stripe()
		m.segment.Copies[1].Shard, m.disks[3] = slot.ShardOf(3, 1), m.disks[3][:1]
	}, []Kind{LostData, ShortCopy}, slotRepair(PunchLost, 1, 0b1110)},
	"rot in different rows": {change: func(m *pooledImage) { m.stripeWithRot(0) }},
	"rot in one row":        {func(m *pooledImage) { m.stripeWithRot(0b11) }, []Kind{LostData}, slotRepair(PunchLost, 1, 0b10)},
	"repaired and converted after the survey": {change: func(m *pooledImage) {
		m.stripeWithRot(slot.Full) // the old shards are discarded when they are probed
		m.meanwhile(func(*table.Segment) {})
		m.meanwhile(func(s *table.Segment) { s.Copies = []table.Copy{{Disk: 4}, {Disk: 5}} })
		m.repaired = 4
	}},
}

func TestPool(t *testing.T) {
	for name, c := range poolCases {
		t.Run(name, func(t *testing.T) {
			m := newPooledImage(t)
			c.change(m)
			r := m.checkWith(Options{UsedBlocks: new(uint64(len(m.blocks))),
				Pool: PoolOptions{Table: &table.Table{Segments: []*table.Segment{m.segment}}, ViewIndex: 10, TableIndex: 20, Disks: m}})
			var kinds []Kind
			for _, p := range r.Problems {
				if kinds = append(kinds, p.Kind); p.Ino != 0 && p.Path != "/sub/film" {
					t.Errorf("wrong path: %v", p)
				}
			}
			if !slices.Equal(slices.Compact(kinds), c.problems) || !slices.Equal(r.Repairs, c.repairs) {
				t.Errorf("problems %v, repairs %+v", r.Problems, r.Repairs)
			}
			if len(r.Skipped) != max(0, len(m.segment.Copies)-len(m.disks)) {
				t.Errorf("skipped %q", r.Skipped)
			}
		})
	}
}
