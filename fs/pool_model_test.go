package fs

import (
	"slices"
	"testing"
	"time"

	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// TestPoolModels repeats the model and property tests with a pool; see newWorld.
func TestPoolModels(t *testing.T) {
	tier.Slow(t)
	for name, test := range map[string]func(*testing.T){
		"model": TestModel, "mixed": TestMixed, "mixed crash": TestMixedCrash, "fsx": TestFsx,
		"sparse": TestSparse, "copy": TestCopyOfHoles, "stripes": TestStripes, "crash prefix": TestCrashPrefix,
	} {
		t.Run(name, test)
	}
}

func (m *mount) move(ino Ino, pieces ...uint64) {
	m.t.Helper()
	var owners []slot.Owner
	for _, piece := range pieces {
		owners = append(owners, slot.Owner{Ino: uint64(ino), Piece: piece})
	}
	m.must(m.MovePieces(ctx, owners, false))
}

// moveSome moves pieces near the places that the operations use, or moves a file back.
func (x *mixed) moveSome() {
	pool := x.w.disk.Pool()
	if pool == nil {
		return
	}
	pool.Collect()
	f, m := x.files[x.r.Intn(len(x.files))], x.mount()
	if x.r.Intn(12) == 0 {
		x.did(f, m, "move back")
		x.ok(f, m.KeepInStore(ctx, f.ino, true))
		x.ok(f, m.KeepInStore(ctx, f.ino, false))
		return
	}
	var pieces []uint64
	for _, place := range mixedPlaces {
		pieces = append(pieces, place/slot.PieceBytes+uint64(x.r.Intn(3)/2*x.r.Intn(9)))
	}
	x.did(f, m, "move %v", pieces)
	m.move(f.ino, slices.Compact(pieces)...)
}

// awaitMovers precedes holding a mount's records back. That mount could not hand a lock to another mount's mover.
func (x *mixed) awaitMovers() {
	if x.w.disk.Pool() != nil {
		time.Sleep(10 * time.Second) // virtual; see eachSeed
	}
}

// checkMaps compares the maps with the inodes, the store and the pool's table.
func (w *world) checkMaps() {
	w.t.Helper()
	type counts struct{ stored, pages, pooled uint64 }
	disk := w.disk.Clone()
	table, blocks, found := disk.Pool().Table(), map[wal.Addr][]byte{}, map[uint64]counts{}
	disk.Each(func(a wal.Addr, data []byte) { blocks[a] = data })
	var live, zeros uint64
	for a, data := range blocks {
		c := found[a.VDisk]
		if c.stored++; filemap.IsPage(a.Block) {
			c.pages++
			for i := range uint64(filemap.PerPage) {
				o := slot.Owner{Ino: a.VDisk, Piece: (a.Block-filemap.Base)*filemap.PerPage + i}
				p, err := filemap.Get(data, o)
				if err != nil || p.Mask != 0 && !table.Segment(p.Segment).IsLive(p.Slot) {
					w.t.Fatalf("%v points to a slot that is not live: %v", o, err)
				}
				for _, b := range p.Present().All() {
					if c.pooled++; blocks[layout.DataAddr(o.Ino, o.Piece*slot.PieceBlocks+uint64(b))] != nil {
						w.t.Fatalf("block %d of %v is in the store and in the map", b, o)
					}
				}
				live, zeros = live+uint64(p.Stored), zeros+uint64(p.Zeros.Count())
			}
		}
		found[a.VDisk] = c
	}
	for a, data := range blocks {
		if ino, ok := layout.InodeAt(a); ok {
			in, err := layout.DecodeInode(ino, data)
			if err != nil || found[ino] != (counts{in.Blocks - in.Pooled, in.MapPages, in.Pooled}) {
				w.t.Fatalf("found %+v for %+v: %v", found[ino], in, err)
			}
		}
	}
	if table.LiveBlocks != live || table.Zeros != zeros {
		w.t.Errorf("the table has %d blocks and %d zeros, the maps %d and %d", table.LiveBlocks, table.Zeros, live, zeros)
	}
}
