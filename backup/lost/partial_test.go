package lost_test

import (
	"slices"
	"testing"

	"dfs/backup/lost"
	"dfs/tests/support/expect"
)

func (w *world) wantNames(dir string, want ...string) {
	w.Helper()
	if got := w.names(dir); !slices.Equal(got, want) {
		w.Errorf("%s has %q, want %q", dir, got, want)
	}
}

func TestFilledFileGetsItsNamesBack(t *testing.T) {
	w := newWorld(t)
	w.mkdir("/a")
	w.mkdir("/b")
	data := w.create("/a/film.mkv", 2*piece)
	for _, name := range []string{"free.mkv", "taken.mkv"} {
		expect.Value(w.files.Link(ctx, root, w.stat("/a/film.mkv").Ino, w.stat("/b").Ino, name))
	}
	w.backUp()
	w.lose("/a/film.mkv", 1)
	w.repair()
	w.rename("/a/film.mkv", "/a/film.mkv.dfs-partial")
	w.rename("/b/free.mkv", "/b/free.mkv.dfs-partial-2")
	w.rename("/b/taken.mkv", "/b/taken.mkv.dfs-partial")
	newer := w.create("/b/taken.mkv", 10)

	expect.Value(w.run(w.target(), true))
	w.wantNames("/a", "film.mkv.dfs-partial")
	w.wantFile(w.restore(lost.Restored, 1).Path, data)
	w.wantNames("/a", "film.mkv")
	w.wantNames("/b", "free.mkv", "taken.mkv", "taken.mkv.dfs-partial")
	w.wantFile("/b/taken.mkv", newer)
}

func TestOlderVersionOfAPartialFileHasNoSuffix(t *testing.T) {
	w := newWorld(t)
	w.mkdir("/a")
	old := w.create("/a/thesis.odt", 2*piece)
	w.backUp()
	w.create("/a/saved", 2*piece)
	w.rename("/a/saved", "/a/thesis.odt")
	w.lose("/a/thesis.odt", 1)
	w.repair()
	w.rename("/a/thesis.odt", "/a/thesis.odt.dfs-partial")

	w.restore(lost.Beside, 1)
	w.wantNames("/a", "thesis.backup-1.odt", "thesis.odt.dfs-partial")
	w.wantFile("/a/thesis.backup-1.odt", old)
}
