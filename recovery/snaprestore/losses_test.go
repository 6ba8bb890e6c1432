package snaprestore

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage/logical"
	"dfs/fs/fsimage/zeroed"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// firstSlot returns the slot of a file's first piece in a snapshot.
func (w *world) firstSlot(v blockstore.View, p string) slot.Ref {
	page, err := newSnapshot(logical.Store{Reader: w.snapshots}, v).page(ctx, uint64(w.ino(p)), 0)
	must(w.t, err)
	return page.Pointers[0].Ref
}

// As after a repair and dfs restore --lost, the file gets its old bytes and mtime.
// The pool's table knows nothing of the loss.
func TestMendedFileStays(t *testing.T) {
	w := roomyWorld(t)
	old, want := withAlbum(w)
	w.disk.Pool().Lose(w.firstSlot(old, "/album/one"))
	w.writePooled("/album/one", 0, 2)
	w.set("/album/one", fs.SetAttr{Mtime: new(want["/album/one"].mtime)})
	w.removeAll("/album/note")
	if report := w.restore(old, album); len(report.Failures) != 1 || report.Restored != 1 {
		t.Errorf("%+v", report)
	}
	if got := w.tree(); !got["/album/one"].equals(want["/album/one"]) || !got["/album/note"].equals(want["/album/note"]) {
		t.Errorf("the tree is %v", got)
	}
}

// gapsWith returns the gaps of a pool whose second disk is offline, and whose first disk lacks some slots.
// With areLost, the second disk lacks them too.
func (w *world) gapsWith(areLost bool, refs ...slot.Ref) *Gaps {
	var missing []int
	for _, ref := range refs {
		missing = append(missing, ref.Slot)
		if areLost {
			w.disk.Pool().Lose(ref)
		}
	}
	slices.Sort(missing)
	status := &report.Pool{Safety: report.Safety{UnreachableBytes: 1}, Nodes: []report.Node{{Disks: []report.Disk{
		{ID: slot.DiskID(1).String(), State: report.OK}, {ID: slot.DiskID(2).String(), State: report.Offline}}}}}
	return GapsOf(status, func(_ context.Context, id slot.SegmentID) (*table.Segment, []pool.Location, error) {
		s := *w.disk.Pool().Table().Segment(id)
		s.Copies = slices.Clone(s.Copies)
		s.Copies[0].Missing = slot.SetOf(missing...)
		if areLost {
			s.Copies[1].Missing = s.Copies[0].Missing
		}
		return &s, nil, nil
	})
}

// restoreAsForecast checks that a dry run reports the same as the restore. It runs no fsck, which would see the losses.
func (w *world) restoreAsForecast(old blockstore.View, opt Options) Report {
	w.t.Helper()
	dry, err := w.plan(old, opt)
	must(w.t, err)
	forecast, err := dry.Run(ctx, nil)
	must(w.t, err)
	r, err := w.plan(old, opt)
	must(w.t, err)
	must(w.t, r.CheckRoom(ctx, Room{}))
	report, err := w.run(r)
	must(w.t, err)
	if !reflect.DeepEqual(report, forecast) {
		w.t.Errorf("the dry run said %+v, and the restore %+v", forecast, report)
	}
	return report
}

func TestVersionThatLacksDataReplacesNothing(t *testing.T) {
	for name, change := range map[string]func(*world, *Options){
		"overwritten": func(w *world, _ *Options) { w.writePooled("/album/one", 7, 3) },
		"without revival": func(w *world, opt *Options) {
			w.writePooled("/album/one", 7, 3)
			opt.Revives = false
		},
		"saved by a rename": func(w *world, _ *Options) {
			w.write("/album/new", 0, 7, 10)
			w.rename("/album/new", "/album/one")
		},
		"moved aside for a good file": func(w *world, _ *Options) {
			w.rename("/album/one", "/album/damaged")
			w.write("/album/one", 0, 7, 10)
		},
		"overwritten and renamed": func(w *world, opt *Options) {
			w.writePooled("/album/one", 7, 3)
			w.rename("/album/one", "/album/good")
			opt.Delete = true
		},
	} {
		for _, flaw := range []error{errLost, errUnreachable} {
			t.Run(name, func(t *testing.T) {
				w, opt := roomyWorld(t), album
				old, _ := withAlbum(w)
				ref := w.firstSlot(old, "/album/one")
				change(w, &opt)
				before, beforeErr := w.find("/album/one")
				opt.Gaps = w.gapsWith(errors.Is(flaw, errLost), ref)
				report := w.restoreAsForecast(old, opt)
				want := []Failure{{Path: "/album/one", Reason: flaw.Error()}}
				if !slices.Equal(report.Failures, want) || report.Skipped != 1 || report.Restored+report.Removed > 0 {
					t.Errorf("%+v", report)
				}
				if after, err := w.find("/album/one"); after != before || (err == nil) != (beforeErr == nil) {
					t.Errorf("the file was %+v, and is %+v", before, after)
				}
			})
		}
	}
}

// Without a repair before it, dfs restore --lost leaves the ctime as it is.
func TestFileMendedInPlaceMovesBackWhole(t *testing.T) {
	w, opt := roomyWorld(t), album
	old, want := withAlbum(w)
	const photo = "/album/summer/three"
	attr, err := w.find(photo)
	must(t, err)
	data := make([]byte, slot.PieceBytes)
	h := w.open(photo)
	_, err = w.Read(ctx, h, data, 0, fs.ReadOptions{})
	must(t, err)
	must(t, w.Release(ctx, h))
	opt.Gaps = w.gapsWith(true, w.firstSlot(old, photo))
	_, err = w.Refill(ctx, zeroed.Refill{Ino: uint64(attr.Ino), Ctime: attr.Ctime, Data: data})
	must(t, err)
	w.rename("/album/summer", "/album/winter")
	if report := w.restoreAsForecast(old, opt); len(report.Failures) > 0 {
		t.Errorf("%+v", report)
	}
	wantTree(t, w.tree().below("/album"), want)
}

func TestDryRunAndReportAgreeOnAMixedTree(t *testing.T) {
	w, opt := roomyWorld(t), album
	withAlbum(w)
	for i, name := range []string{"lost-gone", "lost-edited", "lost-moved", "trashed", "typed"} {
		w.writePooled("/album/"+name, byte(i), 1)
	}
	old := w.snapshot()
	opt.Gaps = w.gapsWith(true, w.firstSlot(old, "/album/lost-gone"), w.firstSlot(old, "/album/lost-edited"),
		w.firstSlot(old, "/album/lost-moved"))
	opt.Losses = map[string]string{"/album/moved": "is reported under its old name", "/album/untouched": "stays so"}

	w.removeAll("/album/summer")                              // brought back, with its photo
	w.removeAll("/album/lost-gone")                           // brought back, but not whole
	w.rename("/album/lost-moved", "/album/moved")             // the same
	w.rename("/album/trashed", "/trash/trashed")              // brought back as a copy
	w.write("/album/note", 0, 7, 10)                          // replaced
	w.writePooled("/album/one", 7, 3)                         // replaced
	w.set("/album/two", fs.SetAttr{Mode: new(uint32(0o600))}) // replaced
	w.writePooled("/album/lost-edited", 7, 2)                 // skipped
	w.removeAll("/album/typed")
	w.mkdir("/album/typed")           // skipped, and kept
	w.write("/album/newer", 0, 7, 10) // kept

	got := w.restoreAsForecast(old, opt)
	if got.BroughtBack() != 5 || got.Replaced != 3 || got.Kept != 2 || got.Skipped != 2 || got.Copied != 1 {
		t.Errorf("%+v", got)
	}
	want := []Failure{
		{Path: "/album/lost-edited", Reason: errLost.Error()},
		{Path: "/album/lost-gone", Reason: errLost.Error(), LacksData: true},
		{Path: "/album/lost-moved", Reason: errLost.Error(), LacksData: true},
		{Path: "/album/typed", Reason: errOtherType.Error()},
		{Path: "/album/untouched", Reason: "stays so", LacksData: true},
	}
	if !slices.Equal(got.Failures, want) {
		t.Errorf("the failures are %+v", got.Failures)
	}
}

func TestUnreachableVersionReturnsWithAWord(t *testing.T) {
	w, opt := roomyWorld(t), album
	old, _ := withAlbum(w)
	opt.Gaps = w.gapsWith(false, w.firstSlot(old, "/album/one"))
	w.removeAll("/album/one")
	want := []Failure{{Path: "/album/one", Reason: errUnreachable.Error(), LacksData: true}}
	if report := w.restoreAsForecast(old, opt); report.BroughtBack() != 1 || !slices.Equal(report.Failures, want) {
		t.Errorf("%+v", report)
	}
}

func TestRotBeyondTheFirstStepLeavesNoMix(t *testing.T) {
	w := roomyWorld(t)
	scatter(w, "/image", 1)
	must(t, w.SyncAll(ctx))
	lastPage := filemap.PageAt(uint64(w.ino("/image")), filemap.Base+scatteredPages-1).Addr
	w.disk.Flip(lastPage)
	old := w.snapshot()
	w.disk.Flip(lastPage)
	scatter(w, "/image", 2)
	want := w.tree()
	if report := w.restore(old, Options{Path: "/image", Revives: true}); report.Skipped != 1 {
		t.Errorf("%+v", report)
	}
	wantTree(t, w.tree(), want)
}
