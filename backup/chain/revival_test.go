package chain

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/load"
	"dfs/backup/repo/save"
	"dfs/backup/restore"
	"dfs/backup/target"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/recovery/diskuse"
	"dfs/recovery/snaprestore"
	"dfs/tests/support/targettest"
	"dfs/wal"
)

// These tests of backups, diff and diskuse have inodes and slots that leave the live view and come back.

func pointersOf(t testing.TB, blocks map[wal.Addr][]byte) map[slot.Ref]filemap.Pointer {
	pointers := map[slot.Ref]filemap.Pointer{}
	for a, block := range blocks {
		if page := (filemap.PageAddr{Addr: a}); logical.IsMap(page.Span()) {
			for e, err := range page.Entries(block) {
				must(t, err)
				pointers[e.Ref] = e.Pointer
			}
		}
	}
	return pointers
}

// rollBack returns the whole tree from the snapshot now to the snapshot old, without copying pooled data.
func (w *world) rollBack(old, now blockstore.View) {
	w.t.Helper()
	r, err := snaprestore.Plan(ctx, snaprestore.Options{Store: w.cluster().Logical(), Old: old, Now: now, Path: "/",
		Delete: true, Revives: true})
	must(w.t, err)
	report, err := r.Run(ctx, w.mount().Server)
	if err != nil || report.Copied > 0 || len(report.Failures) > 0 {
		w.t.Fatalf("%+v, %v", report, err)
	}
}

// remove returns when the files' blocks are freed.
func (m *mount) remove(paths ...string) {
	m.t.Helper()
	for _, p := range paths {
		m.set(p, fs.SetAttr{Size: new(uint64(0))})
		m.unlink(p)
	}
}

// revivalStory calls point in each of six states. The first call must take view 1, the second view 2, and so on.
//
//	1     dir/a has 1 piece, dir/b 2, and edited 4
//	2     dir is gone; edited has a hole, a block in the store, and one new slot
//	3, 4  as 1, but dir has a new inode
//	5     as 1, without dir/a
//	6     as 1, without dir/a and dir/b
func revivalStory(w *world, point func()) {
	m := w.mount()
	m.mkdir("dir")
	for name, pieces := range map[string]int{"a": 1, "b": 2, "edited": 4} {
		m.write(name, 0, random(byte(pieces), pieces*slot.PieceBytes))
		m.move(name)
		if name != "edited" {
			must(w.t, m.Rename(ctx, root, fs.RootIno, name, m.ino("dir"), name, 0))
		}
	}
	point()
	dir := m.ino("dir")
	m.remove("dir/a", "dir/b")
	must(w.t, m.Rmdir(ctx, root, fs.RootIno, "dir"))
	m.write("edited", 0, random(9, slot.PieceBytes))
	m.move("edited")
	m.punch("edited", slot.PieceBytes, 2*wal.BlockSize)
	m.write("edited", 2*slot.PieceBytes, []byte("x"))
	m.wantFreed(w, dir)
	point()
	w.rollBack(1, 2)
	point()
	point()
	m.remove("dir/a")
	point()
	m.remove("dir/b")
	point()
}

func (m *mount) wantFreed(w *world, ino fs.Ino) {
	m.t.Helper()
	must(m.t, m.SyncAll(ctx))
	if w.disk.Block(layout.InodeAddr(uint64(ino))) != nil {
		m.t.Fatalf("inode %d is not freed", ino)
	}
}

// contents returns the files of revivalStory that exist.
func (m *mount) contents() map[string]string {
	files := map[string]string{"edited": string(m.read("edited"))}
	if dir, err := m.Lookup(ctx, root, fs.RootIno, "dir"); err == nil {
		for _, name := range []string{"a", "b"} {
			if _, err := m.Lookup(ctx, root, dir.Attr.Ino, name); err == nil {
				files[name] = string(m.read("dir/" + name))
			}
		}
	}
	return files
}

func (w *world) wantContentsOf(source *world) {
	w.t.Helper()
	w.check()
	if !maps.Equal(w.mount().contents(), source.mount().contents()) {
		w.t.Fatalf("backup %d: the files differ", len(source.copies))
	}
}

func TestAChainFollowsARevival(t *testing.T) {
	w, dir := pooledWorld(t, roomy), t.TempDir()
	revivalStory(w, func() {
		if r := w.backup(dir, Options{}); r.Header.Full() != (r.Number == 1) {
			t.Fatalf("backup %d is %+v", r.Number, r.Header)
		}
		for _, fresh := range []*world{newWorld(t, roomy), pooledWorld(t, roomy)} {
			fresh.mustRestore(dir)
			fresh.wantContentsOf(w)
			if len(fresh.notices) > 0 {
				t.Errorf("notices: %q", fresh.notices)
			}
		}
	})
}

func TestARepositoryFollowsARevival(t *testing.T) {
	w := pooledWorld(t, roomy)
	r, err := repo.Init(ctx, &targettest.Memory{}, target.Address{Scheme: target.S3}, archive.Recipients{})
	must(t, err)
	revivalStory(w, func() {
		_, err := save.Run(ctx, w.cluster(), r, save.Options{})
		must(t, err)
		newest, err := r.Find(ctx, "")
		must(t, err)
		from, err := load.NewReader(r, newDecoder(t)).Restoration(ctx, newest)
		must(t, err)
		fresh := pooledWorld(t, roomy)
		to, end := fresh.target()
		_, err = restore.Run(ctx, to, from.Source, fresh.reporter())
		end()
		must(t, err)
		fresh.wantContentsOf(w)
	})
}

func snapshotsOfRevivalStory(t *testing.T) *world {
	w := pooledWorld(t, roomy)
	revivalStory(w, func() { must(t, w.create(ctx, fmt.Sprint(len(w.list)+1))) })
	return w
}

func TestDiffAcrossARevival(t *testing.T) {
	w := snapshotsOfRevivalStory(t)
	for views, want := range map[[2]blockstore.View][]string{
		{1, 2}: {"removed /dir", "removed /dir/a", "removed /dir/b", "changed /edited"},
		{2, 3}: {"added /dir", "added /dir/a", "added /dir/b", "changed /edited"},
		{1, 5}: {"removed /dir/a", "changed /dir/b", "changed /edited"}, // a restore is a change of ctime
		{3, 5}: {"removed /dir/a"},
	} {
		if got := w.diff(views[0], views[1]); !slices.Equal(got, want) {
			t.Errorf("%v: %q", views, got)
		}
	}
}

func TestFreedCountsARevivedSlotOnce(t *testing.T) {
	const now = 6
	w := snapshotsOfRevivalStory(t)
	store := w.cluster().Logical()
	store.LastRevival = func(context.Context) (uint64, error) { return 3, nil }
	for choice := range 1 << (now - 1) {
		var removed []blockstore.View
		all, kept := map[slot.Ref]filemap.Pointer{}, map[slot.Ref]filemap.Pointer{}
		for v := blockstore.View(1); v <= now; v++ {
			pointers := pointersOf(t, blocksOf(w.copies[v]))
			maps.Copy(all, pointers)
			if choice>>(v-1)&1 != 0 {
				removed = append(removed, v)
			} else {
				maps.Copy(kept, pointers)
			}
		}
		got, err := diskuse.Freed(ctx, store, removed, now)
		must(t, err)
		if want := int64(len(all)-len(kept)) * slot.PieceBlocks; got.Pool != want {
			t.Errorf("removing %v frees %d blocks of the pool, want %d", removed, got.Pool, want)
		}
	}
}

func TestDirectoriesCountARevivedSlotOnce(t *testing.T) {
	for _, test := range []struct {
		removed []string
		want    map[string]int64
	}{
		{want: map[string]int64{"/": 4, "/dir": 3, "removed /dir": 0}},
		{removed: []string{"3", "4"}, want: map[string]int64{"/": 4, "/dir": 2, "removed /dir": 1}},
	} {
		w := snapshotsOfRevivalStory(t)
		for _, name := range test.removed {
			must(t, w.remove(ctx, name))
		}
		dirs, err := diskuse.Directories(ctx, w.cluster().Logical(), "/", 6)
		must(t, err)
		held := map[string]int64{}
		for _, d := range dirs {
			name := d.Path()
			if d.Removed {
				name = "removed " + name
			}
			held[name] = d.Held / slot.PieceBlocks // the store's blocks are less than a piece
		}
		if !maps.Equal(held, test.want) {
			t.Errorf("without %v, snapshots hold the pieces %v, want %v", test.removed, held, test.want)
		}
	}
}
