package snaprestore

import (
	"bytes"
	"context"
	stderrors "errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/wal"
)

var album = Options{Path: "/album", Revives: true}

// withAlbum has three pooled photos, a note and a folder for the trash. It returns their snapshot and tree.
func withAlbum(w *world) (blockstore.View, tree) {
	w.mkdir("/album", "/album/summer", "/trash")
	for i, name := range []string{"/album/one", "/album/two", "/album/summer/three"} {
		w.writePooled(name, byte(i), 2)
	}
	w.write("/album/note", 0, 9, 6000)
	return w.snapshot(), w.tree().below("/album")
}

func TestPooledDataIsNotCopied(t *testing.T) {
	for name, mishap := range map[string]func(*world){
		"removed":     func(w *world) { w.removeAll("/album") },
		"overwritten": func(w *world) { w.writePooled("/album/one", 7, 3) },
		"emptied":     func(w *world) { w.set("/album/one", fs.SetAttr{Size: new(uint64(0))}) },
		"replaced": func(w *world) {
			w.write("/album/new", 0, 7, 10)
			w.rename("/album/new", "/album/one")
		},
		"renamed": func(w *world) { w.rename("/album/summer", "/album/winter") },
		"swapped": func(w *world) {
			w.rename("/album/one", "/album/x")
			w.rename("/album/two", "/album/one")
			w.rename("/album/x", "/album/two")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := roomyWorld(t)
			old, want := withAlbum(w)
			mishap(w)
			pooled, reads := w.pooledBlocks(), w.disk.Pool().SlotReads()
			report := w.restore(old, album)
			if grown := w.pooledBlocks() - pooled; grown > 0 || report.WrittenBytes > 6000 || w.disk.Pool().SlotReads() > reads {
				t.Errorf("the pool was read or has grown, by %d blocks: %+v", grown, report)
			}
			wantTree(t, w.tree().below("/album"), want) // through a mount that has seen the inodes go
		})
	}
}

func TestCopiesSayWhy(t *testing.T) {
	for reason, mishap := range map[string]func(*world, *Options){
		"lives on outside": func(w *world, _ *Options) { w.rename("/album/one", "/trash/one") },
		"a newer version stays": func(w *world, _ *Options) {
			w.rename("/album/one", "/album/edited")
			w.write("/album/edited", 0, 7, 10)
		},
		"has it open": func(w *world, _ *Options) {
			w.open("/album/one")
			w.removeAll("/album/one")
		},
		"a program has it": func(w *world, opt *Options) {
			w.write("/album/one", 0, 7, 10)
			w.open("/album/one")
			opt.ReplacesOpen = true
		},
		"feature revival": func(w *world, opt *Options) {
			w.removeAll("/album/one")
			opt.Revives = false
		},
	} {
		t.Run(reason, func(t *testing.T) {
			w, opt := roomyWorld(t), album
			old, want := withAlbum(w)
			mishap(w, &opt)
			before := w.tree()
			var changes []Change
			opt.Change = func(c Change) { changes = append(changes, c) }
			report := w.restore(old, opt)
			if report.CopiedBytes != 2*slot.PieceBytes || !strings.Contains(changes[0].Reason, reason) {
				t.Errorf("%+v with %+v", report, changes)
			}
			after := w.tree()
			delete(before, "/album/one")
			for p, s := range before {
				if !after[p].equals(s) {
					t.Errorf("%s has changed", p)
				}
			}
			if got := after["/album/one"]; !got.equals(want["/album/one"]) || got.ino == want["/album/one"].ino {
				t.Errorf("the copy is %v", got)
			}
		})
	}
}

func TestOnlyMissingChangesNothingThatExists(t *testing.T) {
	w, opt := roomyWorld(t), album
	old, want := withAlbum(w)
	w.removeAll("/album/one")
	w.write("/album/note", 0, 7, 10)
	w.rename("/album/summer", "/album/winter")
	w.set("/album", fs.SetAttr{Mode: new(uint32(0o700))})
	maps.Copy(want, w.tree())
	opt.OnlyMissing = true
	report := w.restoreAsForecast(old, opt)
	if report.BroughtBack() != 3 || report.Kept != 3 || report.Replaced+report.Removed > 0 {
		t.Errorf("%+v", report)
	}
	got := w.tree()
	for p, s := range want {
		if !got[p].equals(s) {
			t.Errorf("%s is %v, want %v", p, got[p], s)
		}
	}
}

func TestWhatAProgramChangesMeanwhileStays(t *testing.T) {
	w := roomyWorld(t)
	old, want := withAlbum(w)
	for _, p := range []string{"/album/one", "/album/note", "/album/newer", "/album/summer/three"} {
		w.write(p, 0, 7, 10)
	}
	w.removeAll("/album/two")
	r, err := w.plan(old, Options{Path: "/album", Revives: true, Delete: true})
	must(t, err)
	changed := []string{"/album/newer", "/album/note", "/album/one", "/album/two"}
	for _, p := range changed {
		w.write(p, 5, 8, 10)
	}
	before := w.tree()
	report, err := w.run(r)
	must(t, err)
	w.check()
	after := w.tree()
	if len(report.Failures) != len(changed) || !after["/album/summer/three"].equals(want["/album/summer/three"]) {
		t.Fatalf("%+v", report)
	}
	for i, p := range changed {
		if f := report.Failures[i]; f.Path != p || f.Reason != restoring.ErrChanged.Error() || !after[p].equals(before[p]) {
			t.Errorf("%s is %v, with %+v", p, after[p], f)
		}
	}
}

// A crash after any record leaves each file old or new, and the next restore finishes.
func TestCrashAtEachRecord(t *testing.T) {
	w := roomyWorld(t)
	old, want := withAlbum(w)
	w.writePooled("/album/one", 7, 3)
	w.write("/album/note", 10, 7, 10)
	w.rename("/album/two", "/album/moved")
	w.removeAll("/album/summer")
	before := w.tree()
	w.disk.Keep()
	w.restore(old, album)
	crashes := w.disk.Kept()
	if len(crashes) < 8 {
		t.Fatalf("only %d records", len(crashes))
	}
	for i, disk := range crashes {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			next := worldOn(t, disk)
			next.check()
			got := next.tree()
			for p, s := range want {
				if !s.isDir && !got[p].equals(s) && !got[p].equals(before[p]) {
					t.Errorf("%s is %v", p, got[p])
				}
			}
			next.snapshots = w.snapshots.Of(disk)
			next.restore(old, album)
			wantTree(t, next.tree().below("/album"), want)
		})
	}
}

const scatteredPages = 2 * restoring.StepBytesMax / wal.BlockSize

// scatter writes one block into each of so many map pages that no record can change them all.
func scatter(w *world, p string, seed byte) {
	for page := range uint64(scatteredPages) {
		w.write(p, page*filemap.PageBlocks*wal.BlockSize, seed, slot.PieceBytes/4)
		w.move(p, page*filemap.PerPage, 1)
	}
}

func TestLargeFiles(t *testing.T) {
	w := roomyWorld(t)
	scatter(w, "/image", 1)
	for i := range 8 {
		value := bytes.Repeat([]byte("x"), layout.XattrValueMax)
		must(t, w.SetXattr(ctx, nil, w.ino("/image"), fmt.Sprint("user.", i), value, 0))
	}
	old, want := w.snapshot(), w.tree()
	var notices []string
	opt := Options{Path: "/", Revives: true, Notice: func(path, _ string) { notices = append(notices, path) }}

	w.removeAll("/image") // freed in steps
	if report := w.restore(old, opt); report.Copied > 0 || len(notices) > 0 {
		t.Errorf("a draft needs no copy and no notice: %+v, %q", report, notices)
	}
	wantTree(t, w.tree(), want)

	scatter(w, "/image", 2)
	failing := &failingReader{SnapshotReader: w.snapshots, err: errors.New(errors.KindUnavailable, "no node replies")}
	opt.Store, opt.Old, opt.Now = logical.Store{Reader: failing, Pool: w.disk.Pool()}, old, w.snapshot()
	opt.Notice = func(path, _ string) { // comes just before the first step
		notices = append(notices, path)
		failing.readsLeft.Store(100)
	}
	r, err := Plan(ctx, opt)
	must(t, err)
	report, err := w.run(r)
	expect.Error(t, err, errors.KindUnavailable, "no node replies")
	if len(report.Failures) != 1 || !report.Failures[0].Mixed || len(notices) != 1 {
		t.Errorf("a mix must be reported: %+v, %q", report, notices)
	}
	if mixed, _ := w.find("/image"); mixed.Mode&0o7777 != 0 {
		t.Errorf("the mix has the mode %o", mixed.Mode)
	}
	w.check()
	w.restore(old, opt)
	wantTree(t, w.tree(), want)
}

func TestFullStoreLeavesTheNewVersion(t *testing.T) {
	w := newWorld(t, 400, 0)
	w.write("/large", 0, 1, 1<<20)
	w.write("/small", 0, 1, 100)
	old, want := w.snapshot(), w.tree()
	w.write("/large", 0, 2, 100)
	w.write("/small", 0, 2, 100)
	before := w.tree()
	report := w.restore(old, Options{Path: "/"})
	after := w.tree()
	if len(report.Failures) != 1 || !after["/large"].equals(before["/large"]) || !after["/small"].equals(want["/small"]) {
		t.Errorf("%+v has left %v", report, after)
	}
}

func TestRemovedSnapshotEndsTheRestore(t *testing.T) {
	w := roomyWorld(t)
	old, _ := withAlbum(w)
	w.removeAll("/album")
	failing := &failingReader{SnapshotReader: w.snapshots, err: errors.Of(errors.KindStale)}
	opt := album
	opt.Store, opt.Old, opt.Now = logical.Store{Reader: failing, Pool: w.disk.Pool()}, old, w.snapshot()
	r, err := Plan(ctx, opt)
	must(t, err)
	failing.readsLeft.Store(4)
	if report, err := w.run(r); !stderrors.Is(err, ErrSnapshotRemoved) || len(report.Failures) > 0 {
		t.Errorf("%+v, %v", report, err)
	}
	w.check()
}

func TestDamageFailsOnlyItsFile(t *testing.T) {
	w := roomyWorld(t)
	withAlbum(w)
	two := w.ino("/album/two")
	must(t, w.SyncAll(ctx))
	w.disk.Flip(layout.InodeAddr(uint64(two)))
	old := w.snapshot()
	w.disk.Flip(layout.InodeAddr(uint64(two)))
	w.removeAll("/album")
	if report := w.restore(old, album); len(report.Failures) != 1 || report.Failures[0].Path != "/album/two" || report.Restored != 5 {
		t.Errorf("%+v", report)
	}
}

func TestPathsThatCannotBeRestored(t *testing.T) {
	w := roomyWorld(t)
	old, _ := withAlbum(w)
	w.removeAll("/album/summer")
	w.write("/album/summer", 0, 1, 1)
	w.write("/newer", 0, 1, 1)
	for path, text := range map[string]string{
		"/mnt/dfs/album":      "without the mount point",
		"/newer":              "the snapshot lacks",
		"/album/summer/three": `"/album/summer" is no directory now`,
	} {
		if _, err := w.plan(old, Options{Path: path}); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", path, err)
		}
	}
	report := w.restore(old, Options{Path: "/album//summer/"})
	if len(report.Failures) != 2 || !strings.Contains(report.Failures[0].Reason, "--delete") {
		t.Errorf("%+v", report)
	}
}

// failingReader fails every read of blocks after readsLeft has been set and used up.
type failingReader struct {
	blockstore.SnapshotReader
	readsLeft atomic.Int64
	err       error
}

func (f *failingReader) At(v blockstore.View) blockstore.Reader {
	return failingView{f.SnapshotReader.At(v), f}
}

type failingView struct {
	blockstore.Reader
	*failingReader
}

func (f failingView) Read(ctx context.Context, spans []wal.Span, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
	if left := f.readsLeft.Load(); left == 1 {
		return nil, 0, f.err
	} else if left > 1 {
		f.readsLeft.CompareAndSwap(left, left-1)
	}
	return f.Reader.Read(ctx, spans, minIndex)
}

func (f failingView) ReadInto(ctx context.Context, spans []wal.Span, minIndex uint64, blocks [][]byte) error {
	return blockstore.ReadFunc(f.Read).ReadInto(ctx, spans, minIndex, blocks)
}
