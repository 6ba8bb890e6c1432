package snaprestore

import (
	"strings"
	"testing"
)

// Each mishap returns the path that a program then has open.
var mishapsOfOpenFiles = map[string]func(*world) string{
	"overwritten": func(w *world) string {
		w.writePooled("/album/two", 7, 3)
		return "/album/two"
	},
	"replaced": func(w *world) string {
		w.put("/album/new", "newer")
		w.rename("/album/new", "/album/note")
		return "/album/note"
	},
	"added": func(w *world) string {
		w.put("/album/db-wal", "newer")
		return "/album/db-wal"
	},
	"renamed and overwritten": func(w *world) string {
		w.rename("/album/two", "/album/edited")
		w.writePooled("/album/edited", 7, 3)
		return "/album/edited"
	},
}

var wholeAlbum = Options{Path: "/album", Revives: true, Delete: true}

func TestOpenFileStopsTheRestoreBeforeItsFirstChange(t *testing.T) {
	for name, mishap := range mishapsOfOpenFiles {
		t.Run(name, func(t *testing.T) {
			w := roomyWorld(t)
			old, want := withAlbum(w)
			w.removeAll("/album/summer")
			open := mishap(w)
			h, before := w.open(open), w.tree()
			r, err := w.plan(old, wholeAlbum)
			must(t, err)
			must(t, r.CheckRoom(ctx, Room{}))
			if _, err := w.run(r); err == nil || !strings.Contains(err.Error(), open) {
				t.Fatalf("the restore has ended with %v", err)
			}
			wantTree(t, w.tree(), before)
			must(t, w.Release(ctx, h))
			w.restore(old, wholeAlbum)
			wantTree(t, w.tree().below("/album"), want)
		})
	}
}

func TestFileThatIsOpenedMeanwhileStays(t *testing.T) {
	for name, mishap := range mishapsOfOpenFiles {
		t.Run(name, func(t *testing.T) {
			w, opt := roomyWorld(t), wholeAlbum
			old, _ := withAlbum(w)
			w.put("/album/added first", "newer")
			open := mishap(w)
			before := w.tree()[open]
			opt.Change = func(c Change) {
				if c.Path == "/album/added first" {
					w.open(open)
				}
			}
			if report := w.restore(old, opt); report.Skipped != 1 || w.tree()[open] != before {
				t.Errorf("%+v has left %v", report, w.tree()[open])
			}
		})
	}
}

func TestOpenFileThatKeepsItsContentsStopsNothing(t *testing.T) {
	w := roomyWorld(t)
	old, want := withAlbum(w)
	w.rename("/album/one", "/album/renamed")
	w.setMode("/album/two", 0o600)
	for _, p := range []string{"/album/renamed", "/album/two", "/album/note"} {
		w.open(p)
	}
	w.restore(old, wholeAlbum)
	wantTree(t, w.tree().below("/album"), want)
}
