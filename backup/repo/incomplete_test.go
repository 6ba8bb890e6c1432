package repo_test

import (
	"testing"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// backupWithout makes a backup as if the cluster could not read some spans.
func (w *world) backupWithout(spans ...wal.Span) {
	unread := blocks{}
	for _, s := range spans {
		for i := range s.Count {
			a := layout.DataAddr(s.VDisk, s.Block+i)
			unread[a] = w.live[a]
			delete(w.live, a)
		}
	}
	name := w.backup().Root
	root := w.newest()
	root.Skipped = spans
	must(w, w.repo.Put(ctx, format.Stored{Name: name, Twice: true}, root.Encode(name)))
	inventory, err := w.repo.List(ctx, format.KindRoot)
	must(w, err)
	inventory.Manifest.Ensure(name).Describe(root)
	lock, err := w.repo.Lock(ctx, repo.ForBackup)
	must(w, err)
	defer lock.Unlock()
	must(w, inventory.SaveManifest(ctx, lock))
	for a, block := range unread {
		w.live[a] = block
		w.view(root.Header.Snapshot.View)[a] = block
	}
}

func TestSkippedSpansAreReadAgain(t *testing.T) {
	w := history(t)
	w.write(7, 0, 700)
	spans := []wal.Span{{VDisk: 4, Count: 3}, {VDisk: 7, Block: 300, Count: 9}, {VDisk: 7, Block: 400, Count: 1}}
	w.backupWithout(spans...)
	_, err := w.restore(w.newest())
	wantError(t, err, errors.KindCorrupt, "2 of its files")
	image := load.NewReader(w.repo, w.decoder).Image(w.newest())
	ignore := func(archive.Extent) error { return nil }
	wantError(t, image(ctx, wal.Span{VDisk: 7, Count: 301}, ignore), errors.KindCorrupt, "incomplete")
	must(t, image(ctx, wal.Span{VDisk: 7, Block: 309, Count: 91}, ignore))

	if result := w.fork(t).wantRecovery(); result.Header.Full() || result.Incomplete {
		t.Errorf("the next run: %+v", result)
	}
	w.write(7, 250, 55)
	delete(w.live, layout.DataAddr(7, 401))
	w.fork(t).wantRecovery()
	w.interruptAfterNote()
	w.wantRecovery()
}
