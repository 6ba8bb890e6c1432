package snaprestore

import (
	"fmt"
	"testing"

	"dfs/internal/vocab/quota"
)

// A mount with --subdir holds its directory by the inode.
func TestRenamedDirectoryKeepsItsInode(t *testing.T) {
	for name, mishap := range map[string]func(*world){
		"renamed": func(w *world) { w.rename("/album/summer", "/album/winter") },
		"in use": func(w *world) {
			w.rename("/album/summer", "/album/winter")
			w.writePooled("/album/winter/three", 7, 3)
		},
		"moved": func(w *world) { w.rename("/album/summer", "/trash/summer") },
		"both levels": func(w *world) {
			w.rename("/album", "/photos")
			w.rename("/photos/summer", "/photos/winter")
		},
		"upside down": func(w *world) {
			w.rename("/album/summer", "/summer")
			w.rename("/album", "/summer/album")
		},
		"out of a removed directory": func(w *world) {
			w.rename("/album/summer", "/summer")
			w.removeAll("/album")
		},
	} {
		for _, deletes := range []bool{false, true} {
			t.Run(fmt.Sprint(name, deletes), func(t *testing.T) {
				w := roomyWorld(t)
				old, _ := withAlbum(w)
				want := w.tree()
				mishap(w)
				w.restoreAsForecast(old, Options{Path: "/", Revives: true, Delete: deletes})
				w.check()
				got := w.tree()
				wantTree(t, got, want)
				if got["/album/summer"].ino != want["/album/summer"].ino {
					t.Error("another directory has its name")
				}
			})
		}
	}
}

func TestNewerFilesFollowOnlyARenameInPlace(t *testing.T) {
	for now, want := range map[string]string{"/album/winter": "/album/summer/newer", "/trash/private": "/trash/private/newer"} {
		w := roomyWorld(t)
		old, _ := withAlbum(w)
		w.rename("/album/summer", now)
		w.write(now+"/newer", 0, 7, 10)
		w.restore(old, Options{Path: "/", Revives: true})
		w.ino("/album/summer/three")
		w.ino(want)
	}
}

func TestDirectoryBeyondANewQuotaReturnsByItsFiles(t *testing.T) {
	w := roomyWorld(t)
	old, want := withAlbum(w)
	w.rename("/album/summer", "/trash/summer")
	must(t, w.SetQuota(ctx, w.ino("/trash"), quota.Amount{Files: 100}))
	must(t, w.WalkQuota(ctx, w.ino("/trash")))
	if report := w.restore(old, Options{Path: "/", Revives: true}); len(report.Failures) > 0 {
		t.Errorf("%+v", report)
	}
	wantTree(t, w.tree().below("/album"), want)
}

func TestLossesFollowTheirDirectory(t *testing.T) {
	w, opt := roomyWorld(t), album
	old, _ := withAlbum(w)
	w.rename("/album/summer", "/album/winter")
	opt.Losses = map[string]string{"/album/winter/three": "it has lost data"}
	if report := w.restore(old, opt); len(report.Failures) != 1 || report.Failures[0].Path != "/album/summer/three" {
		t.Errorf("%+v", report)
	}
}
