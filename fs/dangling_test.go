package fs

import (
	"encoding/binary"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/layout"
	"dfs/wal"
)

const neverAllocated = 1 << 40

func TestEntryWithoutInodeCostsOnlyItsName(t *testing.T) {
	const firstEntry, free = 256, 1000
	for _, ino := range []uint64{free, neverAllocated} {
		for _, c := range []*Caller{kernelCaller, {Check: true}} {
			d := newDamagedTree(t)
			d.locks.ExpectsUnallocated = true
			d.overwriteInode(layout.RootIno, firstEntry, string(binary.LittleEndian.AppendUint64(nil, ino)))
			m := d.mount(Options{})
			m.decorate(m.store, &tiringClerk{Clerk: m.clerk, t: t})

			_, err := m.Lookup(ctx, c, RootIno, "dir")
			want(t, "lookup", err, syscall.EIO)
			want(t, "rmdir", m.Rmdir(ctx, c, RootIno, "dir"), syscall.EIO)
			want(t, "rename from it", m.Rename(ctx, c, RootIno, "dir", RootIno, "new", 0), syscall.EIO)
			want(t, "rename onto it", m.Rename(ctx, c, RootIno, "file", RootIno, "dir", 0), syscall.EIO)

			h, err := m.OpenDir(ctx, c, RootIno)
			m.must(err)
			hasAttrs := map[string]bool{}
			m.must(m.ReadDir(ctx, h, 0, true, func(e DirEntry) bool {
				hasAttrs[e.Name] = e.Entry != nil
				return true
			}))
			if len(hasAttrs) != 5 || hasAttrs["dir"] || !hasAttrs["file"] {
				t.Errorf("the listing is %v", hasAttrs)
			}
			m.must(m.Unlink(ctx, c, RootIno, "file"))
		}
	}
}

func TestUnallocatedOrphanIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		w.locks.ExpectsUnallocated = true
		dead := w.mount(Options{})
		ino, _ := dead.create(RootIno, "open")
		dead.must(dead.Unlink(ctx, root, RootIno, "open"))
		dead.must(dead.SyncAll(ctx))
		dead.clerk.End(nil)
		writer := uint64(dead.clerk.Session().Writer)
		damagedTree{world: w}.apply(wal.Record{Ranges: []wal.Range{
			layout.OrphanSet(writer, 0, 0, layout.Orphan{Ino: neverAllocated, Kind: layout.OrphanUnlinked}),
			layout.OrphanSet(writer, 0, 1, layout.Orphan{Ino: uint64(ino), Kind: layout.OrphanUnlinked}),
		}})

		m := w.mount(Options{OrphanInterval: time.Second})
		time.Sleep(time.Minute)
		if left := m.cur.Load().orph.list(); len(left) > 0 {
			t.Errorf("the orphans %v are left", left)
		}
		w.fsck()
	})
}
