package snaprestore

import (
	"fmt"
	"testing"

	"dfs/fs"
	"dfs/fs/layout"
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

func TestMoveBackOpensNoNewerFile(t *testing.T) {
	shutOut := layout.ACL{{Tag: layout.ACLUserObj, Perm: 7}, {Tag: layout.ACLUser, ID: 1002},
		{Tag: layout.ACLGroupObj, Perm: 5}, {Tag: layout.ACLMask, Perm: 5}, {Tag: layout.ACLOther, Perm: 5}}
	const stays, follows = "/photos/summer/newer", "/album/summer/newer"
	for name, c := range map[string]struct {
		change func(*world)
		want   string
	}{
		"mode":       {func(w *world) { w.setMode("/photos", 0o700) }, stays},
		"mode below": {func(w *world) { w.setMode("/photos/summer", 0o700) }, stays},
		"owner":      {func(w *world) { w.set("/photos", fs.SetAttr{UID: new(uint32(1002))}) }, stays},
		"group":      {func(w *world) { w.set("/photos", fs.SetAttr{GID: new(uint32(1002))}) }, stays},
		"ACL": {func(w *world) {
			must(w.t, w.SetXattr(ctx, nil, w.ino("/photos"), layout.XattrACLAccess, shutOut.Encode(), 0))
		}, stays},
		"a wider mode": {func(w *world) { w.setMode("/photos", 0o777) }, follows},
	} {
		t.Run(name, func(t *testing.T) {
			w := roomyWorld(t)
			old, _ := withAlbum(w)
			w.rename("/album", "/photos")
			c.change(w)
			w.write(stays, 0, 7, 10)
			before := w.tree()
			w.restoreAsForecast(old, Options{Path: "/", Revives: true})
			w.ino("/album/summer/three")
			w.ino(c.want)
			for _, dir := range []string{"/photos", "/photos/summer"} {
				if got := w.tree()[dir]; c.want == stays && !got.equals(before[dir]) {
					t.Errorf("%s is %v, want %v", dir, got, before[dir])
				}
			}
		})
	}
}

func TestMoveBackOpensNoSkippedFile(t *testing.T) {
	for _, c := range []struct{ dir, private, file string }{
		{"/trash/summer", "/trash", "three"},
		{"/trash/summer", "/trash", "newer"},
		{"/album/winter", "/album/winter", "three"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w, file := roomyWorld(t), c.dir+"/"+c.file
			old, _ := withAlbum(w)
			if c.private == "/trash" {
				w.setMode("/trash", 0o700)
				old = w.snapshot()
			}
			w.rename("/album/summer", c.dir)
			w.setMode(c.private, 0o700)
			w.write(file, 0, 7, 10)
			r, err := w.plan(old, Options{Path: "/", Revives: true, Delete: true})
			must(t, err)
			w.write(file, 0, 8, 20)
			want := w.tree()
			report, err := w.run(r)
			must(t, err)
			if got := w.tree(); report.Skipped == 0 || !got[file].equals(want[file]) || !got[c.private].equals(want[c.private]) {
				t.Errorf("%+v leaves %v", report, got)
			}
		})
	}
}
