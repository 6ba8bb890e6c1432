package fs

import (
	"testing"

	"dfs/fs/fsck"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

func (f *pooledFile) wantRepair(action fsck.Action, s slot.Info, want bool) {
	f.t.Helper()
	repairer := f.w.mount(Options{ReserveBatch: 64})
	if applied, err := repairer.Repair(ctx, fsck.Repair{Action: action, Ino: s.Ino, Slot: s}); err != nil || applied != want {
		f.t.Fatalf("action %d on %+v: applied %v, %v", action, s, applied, err)
	}
	f.must(repairer.SyncAll(ctx))
}

func (f *pooledFile) blocksOf(piece uint64, mask slot.Mask) slot.Info {
	return slot.Info{Ref: f.slotOf(piece), Ino: uint64(f.ino), Piece: piece, Mask: mask}
}

func TestRepairPunchesOnlyLostBlocks(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		part, whole := f.blocksOf(0, 0b110), f.blocksOf(1, slot.Full)
		f.must(f.put(pieceBytes, blockSize)) // after the check
		f.pool.Lose(whole.Ref)
		f.wantRepair(fsck.PunchLost, part, true)
		f.wantRepair(fsck.PunchLost, whole, true)
		f.wantRepair(fsck.PunchLost, whole, false)
		clear(f.data[blockSize : 3*blockSize])
		clear(f.data[pieceBytes+blockSize : 2*pieceBytes])
		f.verify()
	})
}

func TestRepairDropsOnlyLeakedSlots(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		first, second := f.blocksOf(0, slot.Full), f.blocksOf(1, slot.Full)
		f.wantRepair(fsck.DropSlot, first, false)
		f.resize(2 * pieceBytes)
		f.settle()
		f.close()
		f.clerk.End(nil)
		d := damagedTree{world: f.w}
		d.apply(wal.Record{Trims: []wal.Span{{VDisk: first.Ino, Block: filemap.Base, Count: 1}}, AllocDelta: -1})
		d.trimInode(first.Ino)
		f.wantRepair(fsck.DropSlot, first, true)
		f.wantRepair(fsck.DropSlot, second, true)
		f.wantPooled(0)
		m := f.w.mount(Options{ReserveBatch: 64})
		_, err := m.Repair(ctx, d.proposed(m)[0]) // removes the name
		m.must(err)
	})
}
