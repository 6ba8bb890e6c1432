package snaprestore

import (
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// timeline is a world with an album, and the snapshots that an undelete chooses from.
type timeline struct {
	*world
	list       []blockstore.Snapshot
	expired    blockstore.View
	withCopied bool
}

// expiringReader fails each read from one view.
type expiringReader struct {
	blockstore.SnapshotReader
	expired blockstore.View
}

func (r expiringReader) At(v blockstore.View) blockstore.Reader {
	failing := &failingReader{SnapshotReader: r.SnapshotReader, err: errors.Of(errors.KindStale)}
	if v == r.expired {
		failing.readsLeft.Store(1)
	}
	return failing.At(v)
}

func newTimeline(t *testing.T) *timeline {
	w := roomyWorld(t)
	first, _ := withAlbum(w)
	return &timeline{world: w, list: []blockstore.Snapshot{{Name: "first", View: first}}}
}

func (l *timeline) take(name string) {
	l.list = append(l.list, blockstore.Snapshot{Name: name, View: l.snapshot()})
}

func (l *timeline) find(path string) (Removals, error) {
	store := logical.Store{Reader: expiringReader{l.snapshots, l.expired}, Pool: l.disk.Pool()}
	return FindRemovals(ctx, Options{Store: store, Now: l.snapshot(), Path: path, WithCopied: l.withCopied}, l.list)
}

// undelete brings back the removal that follows a snapshot, and checks that no pooled data was copied.
func (l *timeline) undelete(path, wantSnapshot string, wantOthers int) {
	l.t.Helper()
	all, err := l.find(path)
	must(l.t, err)
	found := all.List[max(0, slices.IndexFunc(all.List, func(r Removal) bool { return r.Before.Name == wantSnapshot }))]
	others := -len(found.Paths)
	for _, removal := range all.List {
		others += len(removal.Paths)
	}
	if found.Before.Name != wantSnapshot || others != wantOthers {
		l.t.Fatalf("%s of %+v, want %s and %d other paths", found.Before.Name, all, wantSnapshot, wantOthers)
	}
	report := l.restoreAsForecast(found.Before.View, Options{Path: path, Revives: true, OnlyMissing: true, Only: found.Paths})
	if report.Copied+report.Kept+report.Replaced+report.Removed+len(report.Failures) > 0 {
		l.t.Errorf("%+v", report)
	}
	l.check()
}

func (l *timeline) wantNothingRemoved(path string) {
	l.t.Helper()
	if found, err := l.find(path); !errors.Is(err, errors.KindNotExist) {
		l.t.Errorf("%s: %+v, %v", path, found, err)
	}
}

func TestUndeleteReturnsAPathAsItLastWas(t *testing.T) {
	l := newTimeline(t)
	l.writePooled("/album/culled", 5, 20)
	l.take("before the cull")
	l.removeAll("/album/culled")
	l.writePooled("/album/one", 7, 3)
	l.take("last")
	want := l.tree().below("/album")
	l.removeAll("/album")
	l.take("too late")
	l.undelete("/album", "last", 1)
	wantTree(t, l.tree().below("/album"), want)
}

func TestUndeleteKeepsRemovalsApart(t *testing.T) {
	l := newTimeline(t)
	l.write("/album/new", 0, 7, 9000)
	l.rename("/album/new", "/album/note")
	l.rename("/album/one", "/album/renamed")
	l.take("last")
	want := l.tree().below("/album")
	l.removeAll("/album")
	temporary := []string{"/a", "/b", "/c", "/d", "/e", "/f", "/g", "/h"}
	for _, name := range temporary {
		l.write(name, 0, 1, 10)
	}
	l.take("too late")
	for _, name := range temporary {
		l.removeAll(name)
	}
	l.undelete("/", "last", len(temporary))
	wantTree(t, l.tree().below("/album"), want)
	l.undelete("/", "too late", 0)
	l.wantNothingRemoved("/")
}

func TestUndeleteOfARemovalThatASnapshotInterrupted(t *testing.T) {
	l := newTimeline(t)
	want := l.tree().below("/album").paths()
	l.removeAll("/album/summer")
	l.take("halfway")
	l.removeAll("/album")
	l.undelete("/album", "halfway", 2)
	l.undelete("/album", "first", 0)
	if got := l.tree().below("/album").paths(); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestUndeleteLeavesWhatExists(t *testing.T) {
	l := newTimeline(t)
	l.rename("/album/summer", "/album/winter")
	l.rename("/album/one", "/trash/one")
	l.write("/album/note", 0, 7, 9000)
	l.write("/album/newer", 0, 7, 10)
	for _, path := range []string{"/", "/album", "/album/summer", "/album/one", "/album/newer", "/no/such/path"} {
		l.wantNothingRemoved(path)
	}
	want := l.tree()
	l.removeAll("/album/two")
	l.undelete("/album", "first", 0)
	got := l.tree()
	if !slices.Equal(got.paths(), want.paths()) || !got["/album/note"].equals(want["/album/note"]) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestUndeleteReturnsAHardLinkAndAnEmptyDirectory(t *testing.T) {
	l := newTimeline(t)
	_, err := l.Link(ctx, nil, l.ino("/album/one"), l.ino("/album"), "link")
	must(t, err)
	l.take("last")
	l.removeAll("/album/link")
	l.removeAll("/trash")
	l.undelete("/trash", "last", 0)
	l.undelete("/", "last", 0)
	if l.ino("/album/link") != l.ino("/album/one") {
		t.Error("the link is another file")
	}
}

func TestUndeletePassesOverASnapshotThatExpires(t *testing.T) {
	l := newTimeline(t)
	l.take("last")
	l.removeAll("/album")
	l.expired = l.list[0].View
	l.undelete("/album", "last", 0)
}

// cleanUp takes the snapshot "cleanup", and makes a large removal after it.
func (l *timeline) cleanUp() {
	l.writePooled("/album/large", 5, 20)
	l.take("cleanup")
	l.removeAll("/album/large")
}

func TestRemovalsAreListedNewestFirst(t *testing.T) {
	l := newTimeline(t)
	l.cleanUp()
	l.take("last")
	l.removeAll("/album/note")
	found, err := l.find("/album")
	must(t, err)
	if list := found.List; len(list) != 2 || list[0].Before.Name != "last" || list[1].Bytes < 20*slot.PieceBytes {
		t.Errorf("%+v", list)
	}
}

func TestUndeleteNeverReturnsAnOlderVersion(t *testing.T) {
	for name, c := range map[string]struct {
		edit     func(*timeline)
		lastPath string
	}{
		"in place": {func(*timeline) {}, "/album/note"},
		"saved by a rename": {func(l *timeline) {
			l.write("/album/new", 0, 7, 10)
			l.rename("/album/new", "/album/note")
		}, "/album/note"},
		"renamed": {func(l *timeline) { l.rename("/album/note", "/album/text") }, "/album/text"},
		"in place of a directory": {func(l *timeline) {
			l.removeAll("/album/summer")
			l.rename("/album/note", "/album/summer")
		}, "/album/summer"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTimeline(t)
			l.cleanUp()
			c.edit(l)
			l.write(c.lastPath, 0, 8, 9000)
			l.take("last")
			want := l.tree()
			l.removeAll(c.lastPath)
			l.undelete("/album", "cleanup", 1)
			l.undelete("/album", "last", 0)
			l.wantNothingRemoved("/album")
			l.removeAll("/album/large")
			if got := l.tree(); !slices.Equal(got.paths(), want.paths()) || !got[c.lastPath].equals(want[c.lastPath]) {
				t.Errorf("%v, want %v", got, want)
			}
		})
	}
}

func TestUndeleteLeavesOutAFileThatWasRemovedElsewhere(t *testing.T) {
	l := newTimeline(t)
	l.rename("/album/note", "/trash/note")
	l.write("/trash/note", 0, 7, 9000)
	l.take("last")
	l.removeAll("/trash/note")
	l.wantNothingRemoved("/album")
	l.removeAll("/album/one")
	if found, err := l.find("/album"); err != nil || found.MovedOut != 1 || len(found.List) != 1 {
		t.Errorf("%+v, %v", found, err)
	}
	l.undelete("/", "last", 0)
}
