package chain

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"slices"
	"sync"
	"testing"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// backupIncomplete adds a backup with zeros in place of lost data, as release 0.8 stored it.
func (w *world) backupIncomplete(dir string) {
	w.t.Helper()
	name, number, base := w.nextInChain(dir)
	header := expect.Value(w.cluster().Header(ctx, expect.Value(backup.FindSnapshot(w.list, name)), base))
	header.Cluster, header.Base = w.id, base.Snapshot
	var mu sync.Mutex
	var skipped []wal.Span
	d := dump{snapshots: w.cluster().Logical(), header: header, encoder: expect.Value(archive.NewEncoder(archive.Recipients{}))}
	d.snapshots.Skip = func(span wal.Span) error {
		mu.Lock()
		defer mu.Unlock()
		skipped = append(skipped, span)
		return nil
	}
	var out bytes.Buffer
	expect.Value(d.run(ctx, &out, w.reporter()))
	d.snapshots.NameSkipped(ctx, header.Snapshot.View, skipped, w.reporter())
	w.wantNotice(`"/file" is damaged`)
	path := fileOf(dir, number, completeSuffix)
	must(w.t, cmp.Or(os.WriteFile(path, out.Bytes(), 0o600), os.WriteFile(markIncomplete.of(path), nil, 0o600)))
}

func wantRestored(t *testing.T, dir string, files map[string][]byte) {
	t.Helper()
	for _, fresh := range []*world{newWorld(t, roomy), pooledWorld(t, roomy)} {
		fresh.mustRestore(dir)
		for name, data := range files {
			fresh.wantFile(name, data)
		}
		if len(fresh.notices) > 0 {
			t.Errorf("the restore says %q", fresh.notices)
		}
	}
}

func TestIncompleteChainRestoresWithZeros(t *testing.T) {
	for name, c := range map[string]struct {
		damage   func(*fstest.Disk, wal.Addr)
		block    uint64
		from, to int // the lost bytes
	}{
		"bad pointer":  {damage: (*fstest.Disk).Flip, block: filemap.Base, from: wal.BlockSize, to: slot.PieceBytes},
		"rotten page":  {damage: (*fstest.Disk).Rot, block: filemap.Base, from: wal.BlockSize, to: 2 << 20},
		"rotten block": {damage: (*fstest.Disk).Rot, block: 0, from: 0, to: wal.BlockSize},
	} {
		t.Run(name, func(t *testing.T) {
			w, dir := pooledWorld(t, roomy), t.TempDir()
			m := w.mount()
			w.backup(dir, Options{})
			files := map[string][]byte{"file": random(1, 2<<20), "other": random(2, 1<<20)}
			for name, data := range files {
				m.write(name, 0, data)
				m.move(name)
			}
			must(t, m.Close(ctx)) // or its mover could take the next write to the pool too
			w.mounts = nil
			m = w.mount()
			m.write("file", 0, files["file"][:wal.BlockSize]) // back into the store
			must(t, m.SyncAll(ctx))
			c.damage(w.disk, layout.DataAddr(uint64(m.ino("file")), c.block))
			clear(files["file"][c.from:c.to])
			for range 2 { // the damage is no change the second time
				w.backupIncomplete(dir)
				wantRestored(t, dir, files)
			}
			must(t, w.create(ctx, "s"))
			_, err := ToStream(ctx, w.cluster(), io.Discard, "", Options{Snapshot: "s"})
			wantError(t, err, errors.KindCorrupt, "")

			must(t, w.mount().Unlink(ctx, root, fs.RootIno, "file"))
			w.backup(dir, Options{})
			if links := chainAt(t, dir, ""); len(links) != 2 || links[1].Incomplete {
				t.Errorf("the last backup needs %d files, or is incomplete", len(links))
			}
		})
	}
}

func TestRotInTheBaseCostsNothing(t *testing.T) {
	w, dir, data := pooledWorld(t, roomy), t.TempDir(), random(1, 2<<20)
	m := w.mount()
	m.write("file", 1<<20, data)
	m.move("file")
	m.write("file", 1<<20, data[:wal.BlockSize])
	w.backup(dir, Options{})
	m.punch("file", 2<<20, 1<<20)
	clear(data[1<<20:])
	w.copies[1].Rot(layout.DataAddr(uint64(m.ino("file")), filemap.Base))
	w.backup(dir, Options{})
	wantRestored(t, dir, map[string][]byte{"file": slices.Concat(make([]byte, 1<<20), data)})
}
