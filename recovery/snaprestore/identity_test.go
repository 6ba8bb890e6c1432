package snaprestore

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"testing"

	"dfs/fs/fsimage"
	"dfs/tests/support/expect"
)

func (m *mount) link(from, to string) {
	m.t.Helper()
	_, err := m.Link(ctx, nil, m.ino(from), m.dirOf(to), path.Base(to))
	must(m.t, err)
}

func TestUndeleteReturnsLinksOfFilesThatHaveGainedOthers(t *testing.T) {
	for _, top := range []string{"/tv", "/"} {
		l := newTimeline(t)
		l.mkdir("/seeds", "/tv", "/more")
		episodes := []string{"/1", "/2", "/3", "/4"}
		for _, name := range episodes {
			l.writePooled("/seeds"+name, 1, 1)
			l.link("/seeds"+name, "/tv"+name)
		}
		l.take("last")
		l.link("/seeds/1", "/more/1")
		l.link("/seeds/2", "/more/2")
		for _, name := range episodes {
			l.removeAll("/tv" + name)
		}
		l.undelete(top, "last", 0)
		for _, name := range episodes {
			if l.ino("/tv"+name) != l.ino("/seeds"+name) {
				t.Errorf("%s is another file", name)
			}
		}
		l.wantNothingRemoved(top)
	}
}

func TestUndeleteLinksToTheFileAsItIsNow(t *testing.T) {
	for name, edit := range map[string]func(*timeline){
		"unchanged": func(*timeline) {},
		"private":   func(l *timeline) { l.chmod("/album/one") },
		"edited": func(l *timeline) {
			l.chmod("/album/one")
			l.writePooled("/album/one", 7, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTimeline(t)
			l.mkdir("/best")
			l.link("/album/one", "/best/one")
			l.take("last")
			l.removeAll("/best")
			edit(l)
			want := l.tree()["/album/one"]
			l.undelete("/best", "last", 0)
			if got := l.tree()["/best/one"]; got.ino != want.ino || !got.equals(want) {
				t.Errorf("%v, want %v", got, want)
			}
		})
	}
}

func TestRollbackLinksToAnUnchangedFileOutsideThePath(t *testing.T) {
	w := roomyWorld(t)
	withAlbum(w)
	w.link("/album/one", "/one")
	old := w.snapshot()
	w.removeAll("/album/one")
	if report := w.restoreAsForecast(old, album); report.Copied > 0 || w.ino("/album/one") != w.ino("/one") {
		t.Errorf("%+v", report)
	}
}

func TestUndeleteLeavesRenamedLinks(t *testing.T) {
	l := newTimeline(t)
	l.link("/album/one", "/album/summer/link")
	l.take("last")
	l.rename("/album/one", "/album/first")
	l.rename("/album/summer", "/trash/summer")
	l.wantNothingRemoved("/album")
	l.wantNothingRemoved("/")
}

func TestUndeleteFollowsAMovedDirectory(t *testing.T) {
	for _, c := range []struct {
		moves [][2]string
		now   string // of /album/summer
		tops  []string
	}{
		{[][2]string{{"/album/summer", "/album/italy"}}, "/album/italy",
			[]string{"/", "/album", "/album/italy", "/album/italy/three"}},
		{[][2]string{{"/album/summer", "/trash/italy"}}, "/trash/italy", []string{"/", "/trash"}},
		{[][2]string{{"/album", "/photos"}, {"/photos/summer", "/photos/italy"}}, "/photos/italy",
			[]string{"/", "/photos", "/photos/italy", "/photos/italy/three"}},
		{[][2]string{{"/album", "/x"}, {"/trash", "/album"}, {"/x", "/trash"}}, "/trash/summer", []string{"/", "/trash"}},
		{[][2]string{{"/album/summer", "/summer"}, {"/album", "/summer/album"}}, "/summer", []string{"/", "/summer"}},
	} {
		for _, top := range c.tops {
			t.Run(fmt.Sprint(c.moves, top), func(t *testing.T) {
				l := newTimeline(t)
				three := l.tree()["/album/summer/three"]
				l.removeAll("/album/summer/three")
				for _, move := range c.moves {
					l.rename(move[0], move[1])
				}
				l.take("too late")
				want := l.tree()
				want[c.now+"/three"] = three
				l.wantNothingRemoved("/album/summer") // which would be a second directory
				l.wantNothingRemoved("/album/summer/three")
				l.undelete(top, "first", 0)
				if got := l.tree(); !slices.Equal(got.paths(), want.paths()) || !got[c.now+"/three"].equals(three) {
					t.Errorf("%v, want %v", got, want)
				}
				l.wantNothingRemoved(top)
			})
		}
	}
}

func TestUndeleteReturnsATreeIntoARenamedDirectory(t *testing.T) {
	l := newTimeline(t)
	l.removeAll("/album/summer")
	l.rename("/album", "/photos")
	l.undelete("/photos/summer", "first", 0)
	l.ino("/photos/summer/three")
}

func TestUndeleteIntoADirectoryThatHasTakenTheName(t *testing.T) {
	l := newTimeline(t)
	l.removeAll("/album")
	l.rename("/trash", "/album")
	l.undelete("/album", "first", 0)
	l.ino("/album/summer/three")
}

func TestTakenNameInARenamedDirectoryHasItsOldPath(t *testing.T) {
	l := newTimeline(t)
	l.removeAll("/album/summer/three")
	l.rename("/album/summer", "/trash/italy")
	l.mkdir("/trash/italy/three")
	found, _ := l.find("/trash")
	want := []Taken{{Path: "/trash/italy/three", Snapshot: "first", OldPath: "/album/summer/three", ByDir: true}}
	if !slices.Equal(found.Taken, want) {
		t.Errorf("%+v", found)
	}
}

// An undelete in a random tree returns or reports each path that it has found, and changes none that exists.
func TestUndeleteModel(t *testing.T) {
	for seed := range uint64(20) {
		m := &model{world: roomyWorld(t), r: rand.New(rand.NewPCG(seed, 1))}
		l := &timeline{world: m.world}
		for round := range 6 {
			l.take(fmt.Sprint(round))
			for range 12 {
				m.change()
			}
			before, top := l.tree(), []string{"/", m.pick()}[m.r.IntN(2)]
			found, err := l.find(top)
			if fsimage.IsAbsent(err) {
				continue
			}
			must(t, err)
			removal := found.List[m.r.IntN(len(found.List))]
			report := l.restore(removal.Before.View, Options{Path: top, Revives: true, OnlyMissing: true, Only: removal.Paths})
			after := l.tree()
			for p, s := range before {
				if !after[p].equals(s) || after[p].ino != s.ino {
					t.Fatalf("seed %d: %s has changed", seed, p)
				}
			}
			for p := range removal.Paths {
				hasFailed := slices.ContainsFunc(report.Failures, func(f Failure) bool { return f.Path == p })
				if _, isBack := after[p]; !isBack && !hasFailed {
					t.Fatalf("seed %d: %s is not back: %+v", seed, p, report)
				}
			}
		}
	}
}

// BenchmarkUndelete finds and plans the return of 100 directories with 20 files each, among 10 snapshots.
func BenchmarkUndelete(b *testing.B) {
	l := newTimeline(&testing.T{}) // the fixture needs it only to fail
	for d := range 100 {
		l.mkdir(fmt.Sprint("/album/", d))
		for f := range 20 {
			l.write(fmt.Sprint("/album/", d, "/", f), 0, 1, 10)
		}
		if d%10 == 9 {
			l.take(fmt.Sprint(d))
		}
	}
	l.removeAll("/album")
	for b.Loop() {
		found := expect.Value(l.find("/"))
		removal := found.List[0]
		r := expect.Value(l.plan(removal.Before.View, Options{Path: "/", OnlyMissing: true, Only: removal.Paths}))
		if report := expect.Value(r.Run(ctx, nil)); report.Restored < 2100 {
			b.Fatalf("%+v", report)
		}
	}
}
