package snaprestore

import (
	"slices"
	"testing"

	"dfs/fs"
)

func (m *mount) chmod(p string) { m.set(p, fs.SetAttr{Mode: new(uint32(0o600))}) }

func TestSkippedNameOfARestoredFileStaysAsItIs(t *testing.T) {
	for name, edit := range map[string]func(*world){
		"contents":   func(w *world) { w.writePooled("/album/one", 7, 3) },
		"attributes": func(w *world) { w.chmod("/album/one") },
	} {
		t.Run(name, func(t *testing.T) {
			w, opt := roomyWorld(t), album
			old, want := withAlbum(w)
			opt.Gaps = w.gapsWith(true, w.firstSlot(old, "/album/two"))
			edit(w)
			w.rename("/album/one", "/album/two")
			want["/album/two"] = w.tree()["/album/two"]
			opt.Change = func(c Change) {
				if c.Reason != reasonNewer {
					t.Errorf("%+v", c)
				}
			}
			if report := w.restoreAsForecast(old, opt); report.Skipped != 1 || report.BroughtBack() != 1 {
				t.Errorf("%+v", report)
			}
			got := w.tree()
			for p, s := range want {
				if !got[p].equals(s) {
					t.Errorf("%s is %v, want %v", p, got[p], s)
				}
			}
		})
	}
}

func TestKeptHardLinkKeepsItsAttributes(t *testing.T) {
	w := roomyWorld(t)
	old, want := withAlbum(w)
	_, err := w.Link(ctx, nil, w.ino("/album/one"), w.ino("/album"), "link")
	must(t, err)
	w.chmod("/album/link")
	link := w.tree()["/album/link"]
	report := w.restoreAsForecast(old, album)
	got := w.tree()
	if report.Kept != 1 || !got["/album/link"].equals(link) || !got["/album/one"].equals(want["/album/one"]) {
		t.Errorf("%+v has left %v", report, got)
	}
	if again := w.restore(old, album); again.HasChanges() {
		t.Errorf("a second restore has work left: %+v", again)
	}
}

func TestMovesBackAreReported(t *testing.T) {
	w, opt := roomyWorld(t), album
	old, _ := withAlbum(w)
	w.writePooled("/album/one", 7, 3)
	w.rename("/album/one", "/album/edited")
	w.chmod("/album/two")
	w.rename("/album/two", "/album/private")
	w.rename("/album/summer", "/album/winter")
	var got []Change
	opt.Delete = true
	opt.Change = func(c Change) {
		c.cost = cost{}
		got = append(got, c)
	}
	if report := w.restoreAsForecast(old, opt); report.Replaced != 2 || report.BroughtBack() != 1 {
		t.Errorf("%+v", report)
	}
	want := []Change{
		{Action: Restore, Path: "/album/one", From: "/album/edited", Replaces: true},
		{Action: Restore, Path: "/album/two", From: "/album/private", Replaces: true, OnlyAttributes: true},
		{Action: Restore, Path: "/album/summer", From: "/album/winter", IsDir: true},
	}
	if !slices.Equal(got, slices.Repeat(want, 2)) { // the dry run, and then the restore
		t.Errorf("the changes are %+v", got)
	}
}
