package snaprestore

import (
	"fmt"
	"testing"

	"dfs/fs"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// A mount caches the map of a file that it has freed as zeros, and gives its lock away without a revoke.
func TestRemoverForgetsTheEmptyMaps(t *testing.T) {
	w := roomyWorld(t)
	w.mkdir("/album")
	for i := range 3 * cachedInodes {
		w.writePooled(fmt.Sprint("/album/", i), byte(i), 1)
	}
	old, want := w.snapshot(), w.tree()
	for i := range 3 * cachedInodes {
		w.removeAll(fmt.Sprint("/album/", i))
		must(t, w.SyncAll(ctx))
	}
	w.restore(old, album)
	wantTree(t, w.tree(), want)
}

// Either snapshot may catch a truncation between its steps. The pointers beyond the cut then mean nothing.
func TestTruncationInSteps(t *testing.T) {
	const pages = 40
	w, all := roomyWorld(t), Options{Path: "/", Revives: true}
	for page := range uint64(pages) {
		w.write("/image", page*filemap.PageBlocks*wal.BlockSize, 1, slot.PieceBytes/4)
		w.move("/image", page*filemap.PerPage, 1)
	}
	old, want := w.snapshot(), w.tree()
	w.disk.Keep()
	w.set("/image", fs.SetAttr{Size: new(uint64(0))})
	must(t, w.SyncAll(ctx))
	crashed := worldOn(t, w.disk.Kept()[1])
	crashed.snapshots = w.snapshots.Of(crashed.disk)
	if attr, _ := crashed.find("/image"); attr.Size > 0 || attr.Blocks == 0 {
		t.Fatalf("the truncation is not under way: %+v", attr)
	}
	midway := crashed.snapshot()

	crashed.restore(old, all)
	wantTree(t, crashed.tree(), want)
	crashed.removeAll("/image")
	crashed.restore(midway, all)
	if attr, _ := crashed.find("/image"); attr.Blocks > 0 {
		t.Errorf("the cut-off blocks are back: %+v", attr)
	}
}

// A user replaces a privileged program with an equal copy, and keeps that open to change it later.
func TestOpenFileGetsNoPrivilege(t *testing.T) {
	w := roomyWorld(t)
	w.write("/tool", 0, 1, 8192)
	w.set("/tool", fs.SetAttr{Mode: new(uint32(0o4755))})
	old, want := w.snapshot(), w.tree()
	w.removeAll("/tool")
	w.write("/tool", 0, 1, 8192)
	w.set("/tool", fs.SetAttr{UID: new(uint32(1000)), Mtime: new(want["/tool"].mtime)})
	h := w.open("/tool")
	w.restore(old, Options{Path: "/", ReplacesOpen: true})
	_, err := w.Write(ctx, h, make([]byte, 4096), 0, fs.WriteOptions{Kind: fs.IOWriteBack, Position: fs.AtOffset})
	must(t, err)
	wantTree(t, w.tree(), want)
}

// Each of these values takes a whole block, and the last step has stored data beside them.
func TestManyAttributesFitTheRecords(t *testing.T) {
	w := roomyWorld(t)
	w.writePooled("/tagged", 1, 2)
	for i := range 150 {
		must(t, w.SetXattr(ctx, nil, w.ino("/tagged"), fmt.Sprint("user.", i), make([]byte, 1025), 0))
	}
	w.disk.Pool().SetDown(true)
	w.write("/tagged", slot.PieceBytes+wal.BlockSize, 2, 300<<10)
	old, want := w.snapshot(), w.tree()
	w.removeAll("/tagged")
	w.restore(old, Options{Path: "/", Revives: true})
	wantTree(t, w.tree(), want)
}

// The present list of zeroed files would not name the file, so its holes would pass for data.
func TestZeroedVersionIsNotRestored(t *testing.T) {
	w := roomyWorld(t)
	w.write("/film", wal.BlockSize, 1, 100)
	film, list := &layout.Inode{Ino: uint64(w.ino("/film"))}, zeroed.List{}
	list.Add(film, []wal.Span{{VDisk: film.Ino, Count: 1}})
	w.mkdir("/" + zeroed.Dir)
	_, err := w.Write(ctx, w.open("/"+zeroed.Dir+"/"+zeroed.Name), expect.Value(list.Encode()), 0, fs.WriteOptions{})
	must(t, err)
	old := w.snapshot()
	w.write("/film", 0, 2, wal.BlockSize)
	want := w.tree()
	if report := w.restore(old, Options{Path: "/film"}); len(report.Failures) != 1 {
		t.Errorf("%+v", report)
	}
	wantTree(t, w.tree(), want)
}
