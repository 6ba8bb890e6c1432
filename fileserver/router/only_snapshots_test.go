package router

import (
	"testing"

	"dfs/fs"
	"dfs/internal/vocab/feed"
)

// TestOnlySnapshotsServesAKernel: no call of a mount needs the live file system, which a backup does not have.
func TestOnlySnapshotsServesAKernel(t *testing.T) {
	w := newWorld(t)
	w.write(fs.RootIno, "f", "old")
	w.snapshot("s")
	f := OnlySnapshots(w.views)
	h, got := open(t, f, "s", "f"), make([]byte, 10)
	if n, err := f.Read(ctx, h, got, 1, fs.ReadOptions{}); err != nil || string(got[:n]) != "ld" {
		t.Errorf("read %q: %v", got[:n], err)
	}
	if _, err := f.Write(ctx, h, got, 0, fs.WriteOptions{Position: fs.AtOffset}); err == nil {
		t.Error("a snapshot took a write")
	}
	_, err := f.StatFSAt(ctx, root, fs.RootIno)
	must(t, err)
	_, err = f.HoldNames(ctx, fs.RootIno, fs.RootIno)
	must(t, err)
	must(t, f.Given(ctx, fs.RootIno))
	must(t, f.SyncMount(ctx))
	must(t, f.SyncAll(ctx))
	f.Shrunk(fs.RootIno)
	f.SetEnding(h, feed.Abandoned)
	f.VoidKernel()
}
