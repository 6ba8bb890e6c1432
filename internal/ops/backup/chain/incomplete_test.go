package chain

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/internal/testing/fstest"
	"dfs/wal"
)

func (w *world) backupIncomplete(dir string) {
	w.t.Helper()
	if !w.backup(dir, Options{}).Incomplete {
		w.t.Fatal("the backup counts as complete")
	}
	w.wantNotice(`"/file" is damaged`)
}

func (w *world) backupComplete(dir string) {
	w.t.Helper()
	if w.backup(dir, Options{}).Incomplete {
		w.t.Fatal("the backup counts as incomplete")
	}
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

func TestChainSkipsLostData(t *testing.T) {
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
			w.backupComplete(dir)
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

			full := w.backup(dir, Options{Snapshot: "s", Full: true})
			must(t, os.Rename(full.Path, fileOf(dir, full.Number, partialSuffix)))
			if r := w.backup(dir, Options{Snapshot: "s"}); !r.Resumed || !r.Incomplete {
				t.Errorf("resumed behind the damage: %+v", r)
			}
			keepOne := PruneOptions{Keep: 1, Decoder: newDecoder(t)}
			if removed, err := Prune(ctx, dir, keepOne); err != nil || len(removed) > 0 {
				t.Errorf("the prune removed %d backups: %v", len(removed), err)
			}

			must(t, w.mount().Unlink(ctx, root, fs.RootIno, "file"))
			w.backupComplete(dir)
			removed, err := Prune(ctx, dir, keepOne)
			marks, _ := filepath.Glob(filepath.Join(dir, "*"+string(markIncomplete)))
			if err != nil || len(removed) != 3 || len(marks) > 0 {
				t.Errorf("the prune removed %d backups, and left %q: %v", len(removed), marks, err)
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
	w.backupComplete(dir)
	m.punch("file", 2<<20, 1<<20)
	clear(data[1<<20:])
	w.copies[1].Rot(layout.DataAddr(uint64(m.ino("file")), filemap.Base))
	w.backupComplete(dir)
	wantRestored(t, dir, map[string][]byte{"file": slices.Concat(make([]byte, 1<<20), data)})
}
