package fs

import (
	"encoding/binary"
	"slices"
	"testing"

	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Only AcceptHoles puts a file on the list of zeroed files, so no other repair may recount it first.
func TestVanishedBlocksAreNotRecountedSilently(t *testing.T) {
	s := newSpecimen(t, nil)
	for name, change := range map[string]func([]byte){
		"sparse":      func(b []byte) { binary.LittleEndian.PutUint64(b[32:], 9*blockSize) },
		"also faulty": func(b []byte) { b[1000] = 1 },
	} {
		s.with(t, func(s specimen) {
			ino := s.inos["/stored"]
			s.edit(s.inode("/stored"), change)
			s.trim(layout.DataAddr(ino, 1))
			report := s.check()
			if !slices.Contains(report.Repairs, fsck.Repair{Action: fsck.AcceptHoles, Ino: ino}) {
				s.t.Errorf("%s: %+v", name, report.Repairs)
			}
			s.wantRepaired(report, "/stored")
		})
	}
}

func TestForgottenSlotKeepsItsReadableBlocks(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		owner := slot.Owner{Ino: s.inos["/pooled"]}
		m := s.repairer()
		for ; owner.Piece < 2; owner.Piece++ {
			var p filemap.Pointer
			s.edit(filemap.PageOf(owner).Addr, func(page []byte) {
				p, _ = filemap.Get(page, owner)
				p.Mask, p.Stored = slot.Full, slot.PieceBlocks // the second slot lacks most of these
				filemap.Set(page, owner, p)
			})
			info := slot.Info{Ref: p.Ref, Owner: owner, Mask: p.Mask}
			if applied, err := m.Repair(ctx, fsck.Repair{Action: fsck.ForgetSlot, Ino: owner.Ino, Slot: info}); !applied || err != nil {
				s.t.Fatal(applied, err)
			}
		}
		s.wantRepaired(s.check())
	})
}

// A stuck bit of memory damages several blocks in the same way.
func TestRepairOfAStuckBit(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		for i, inode := range []wal.Addr{s.inode("/"), s.inode("/stored")} {
			s.edit(inode, func(b []byte) { b[7] |= 1 })
			s.edit(layout.DataAddr(s.inos["/hashed"], uint64(i)), func(b []byte) { b[4] |= 2 })
		}
		s.wantRepaired(s.check())
	})
}

// The disks may have erased a slot whose drop was in the lost part of a log.
func TestRepairDropsErasedSlots(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		s.trim(layout.DataAddr(s.inos["/pooled"], filemap.Base))
		s.erased = s.inos["/pooled"]
		if slices.ContainsFunc(s.check().Repairs, func(r fsck.Repair) bool { return r.Action == fsck.DropSlot }) {
			s.t.Error("a slot without a known owner is dropped without a recovery")
		}
		s.recovered = true
		s.wantRepaired(s.check(), "/pooled")
	})
}
