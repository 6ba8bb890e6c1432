package fs

import (
	"fmt"
	"syscall"
	"testing"

	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

const mapPageBytes = filemap.PageBlocks * blockSize

// withDamagedMap damages the first of so many map pages, and then lets test free the file or repair it. Afterwards
// exactly the lost pointers' slots must be left over, and another file must be whole.
func withDamagedMap(t *testing.T, pages uint64, test func(f *pooledFile, lostPieces int)) {
	for name, lostPieces := range map[string]int{"bad pointer": 1, "rotten page": 4} {
		t.Run(name, func(t *testing.T) {
			withMoved(t, func(t *testing.T, f *pooledFile) {
				other := &pooledFile{mount: f.mount, w: f.w, pool: f.pool}
				other.ino, other.h = f.create(RootIno, "other")
				f.must(other.put(0, pieceBytes))
				for page := range pages {
					f.must(f.Allocate(ctx, nil, f.h, page*mapPageBytes+4*pieceBytes, blockSize, fallocKeepSize))
				}
				f.wantPooled(5 * slot.PieceBlocks)
				var lost []slot.Info
				for piece := range uint64(lostPieces) {
					lost = append(lost, f.blocksOf(piece, slot.Full))
				}
				foreign := f.w.disk.Block(layout.DataAddr(uint64(other.ino), filemap.Base))[:filemap.PointerBytes]
				f.close()
				f.clerk.End(nil)
				page := layout.DataAddr(uint64(f.ino), filemap.Base)
				damagedTree{world: f.w}.apply(wal.Record{Ranges: []wal.Range{{Addr: page, Data: foreign}}})
				if lostPieces > 1 {
					f.w.disk.Rot(page)
				}

				f = f.elsewhere()
				_, err := f.Read(ctx, f.h, make([]byte, 1), 0, ReadOptions{})
				want(t, "a read", err, syscall.EIO)
				test(f, lostPieces)
				f.wantPooled(uint64(1+lostPieces) * slot.PieceBlocks)
				for _, s := range lost {
					f.wantRepair(fsck.DropSlot, s, true)
				}
				f.repairOnce() // the count of zeros
				f.pool.Collect()
				other.elsewhere().verify()
			})
		})
	}
}

func (f *pooledFile) repairOnce() {
	f.must(f.SyncAll(ctx))
	report, err := fsck.Check(ctx, f.w.disk.Checked(), fsck.Options{Pool: fsck.PoolOptions{Table: f.pool.Table()}})
	f.must(err)
	for _, r := range report.Repairs {
		_, err := f.Repair(ctx, r)
		f.must(err)
	}
}

func TestDamagedMapIsRemoved(t *testing.T) {
	for _, pages := range []uint64{1, 2, 40} { // the last is freed in steps
		withDamagedMap(t, pages, func(f *pooledFile, _ int) { f.remove() })
	}
}

func TestDamagedMapIsOverwritten(t *testing.T) {
	for _, pages := range []uint64{1, 2, 40} {
		withDamagedMap(t, pages, func(f *pooledFile, _ int) {
			f.resize(0)
			f.must(f.put(0, 10_000))
			f.elsewhere().verify()
		})
	}
}

func TestDamagedMapIsRepaired(t *testing.T) {
	withDamagedMap(t, 2, func(f *pooledFile, lostPieces int) {
		f.repairOnce()
		f.wantRepair(fsck.ClearPointers, slot.Info{Ino: uint64(f.ino)}, false)
		clear(f.data[:lostPieces*pieceBytes])
		f.verify()
		f.remove()
	})
}

func TestDamagedMapIsNotClearedByAPartialTruncation(t *testing.T) {
	withDamagedMap(t, 40, func(f *pooledFile, _ int) {
		_, err := f.SetAttr(ctx, root, f.ino, f.h, SetAttr{Size: new(uint64(2 * pieceBytes))})
		want(f.t, "a truncation that keeps lost data", err, syscall.EIO)
		f.remove()
	})
}

// The truncation began before the damage, which lies in the part that stays.
func TestDamagedMapIsNotClearedByAResumedTruncation(t *testing.T) {
	withDamagedMap(t, 40, func(f *pooledFile, _ int) {
		ss := f.cur.Load()
		f.must(ss.nodes.withInode(ctx, exclusive(uint64(f.ino)), func(n *node, _ *layout.Inode) error {
			t := ss.newTx()
			defer t.done()
			in := t.edit(n)
			in.Flags |= layout.FlagTruncating
			in.TrimFrom = in.Size / blockSize
			t.addOrphan(n.ino, layout.OrphanTruncating)
			return t.commit(ctx)
		}))
		want(f.t, "a write that must finish the truncation", f.put(len(f.data), blockSize), syscall.EIO)
		_, err := f.Read(ctx, f.h, make([]byte, 1), 0, ReadOptions{})
		want(f.t, "a read of the lost data", err, syscall.EIO)
		f.remove()
	})
}

// The damaged page follows intact ones, which a removal in steps has freed by then.
func TestDamageLaterInAMap(t *testing.T) {
	for _, c := range []struct{ pages, gap, damaged uint64 }{
		{pages: 3, gap: 1, damaged: 1}, {pages: 3, gap: 1000, damaged: 2},
		{pages: 40, gap: 1, damaged: 20}, {pages: 40, gap: 1, damaged: 39}, {pages: 40, gap: 1000, damaged: 30},
	} {
		for name, change := range map[string]func(*pooledFile){
			"remove":   (*pooledFile).remove,
			"truncate": func(f *pooledFile) { f.resize(0) },
			"repair":   func(f *pooledFile) { f.repairOnce(); f.verify(); f.remove() },
		} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				withMoved(t, func(_ *testing.T, f *pooledFile) {
					for page := range c.pages {
						f.must(f.Allocate(ctx, nil, f.h, page*c.gap*mapPageBytes+4*pieceBytes, blockSize, fallocKeepSize))
					}
					f.close()
					f.clerk.End(nil)
					f.w.disk.Rot(layout.DataAddr(uint64(f.ino), filemap.Base+c.damaged*c.gap))
					f = f.elsewhere()
					change(f)
					f.wantPooled(0)
					f.repairOnce() // the count of zeros
					f.pool.Collect()
				})
			})
		}
	}
}
