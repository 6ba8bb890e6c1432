package replay

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fuse/replay/helper"
	"dfs/internal/vocab/feed"
)

func TestNamesInUseAreNotHidden(t *testing.T) {
	open := func(w *world) { w.Nodes.CountOpen(file, 0, 1) }
	openAndLeft := func(w *world) {
		open(w)
		delete(w.names, atFile)
	}
	for name, c := range map[string]struct {
		prepare func(*world)
		shown   binding
		want    error
	}{
		"only known":                 {func(*world) {}, binding{at: atFile}, nil},
		"open":                       {open, binding{at: atFile}, errInUse},
		"just looked up":             {func(w *world) { w.lookUp(atFile) }, binding{at: atFile}, errInUse},
		"being looked up":            {func(w *world) { w.Nodes.CountLookup(atFile, 1) }, binding{at: atFile}, errInUse},
		"a mount point":              {func(w *world) { w.occupied["d"] = true }, binding{at: atDir}, errInUse},
		"open and moved":             {openAndLeft, binding{at: atFile, node: phantomOf(file, false)}, errInUse},
		"open and removed":           {openAndLeft, binding{at: atFile, node: phantomOf(file, false), removed: file}, nil},
		"open, shown truly":          {open, binding{at: atFile, node: file}, nil},
		"replaced":                   {func(*world) {}, binding{at: atFile, node: phantomOf(5, false), subject: 5}, errChanged},
		"a live directory elsewhere": {func(*world) {}, binding{at: atNothing, node: dir}, errChanged},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			w.lookUp(atFile)
			w.lookUp(atDir)
			time.Sleep(quiet)
			c.prepare(w)
			w.Stage.begin(&script{bindings: []binding{c.shown}})
			_, err := w.Stage.Lookup(t.Context(), c.shown.at)
			w.Stage.end()
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestOnlyStagedChangesAreConfirmed(t *testing.T) {
	w := newWorld()
	expect := func(what string, op helper.Op, at feed.Place, want error) {
		if _, err := w.Stage.Change(op, at); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	expect("without a call", helper.Rmdir, atDir, errUnscripted)
	w.Stage.begin(&script{op: helper.Rmdir, bindings: []binding{{at: atDir, node: phantomOf(5, true)}}})
	expect("with the kernel's cached entry", helper.Rmdir, atDir, errUnscripted)
	if a, err := w.Stage.Lookup(t.Context(), atDir); err != nil || !IsPhantom(uint64(a.Ino)) {
		t.Fatal(a, err)
	}
	expect("another change", helper.Unlink, atDir, errUnscripted)
	expect("another name", helper.Rmdir, atFile, errUnscripted)
	expect("as staged", helper.Rmdir, atDir, nil)
}

// The file server raises the kernel's size before the reply to a SETATTR, so it must know which reply that is.
func TestModifyAsksForTheAttributesOfASetAttr(t *testing.T) {
	w := newWorld()
	defer w.Stage.end()
	w.Stage.begin(&script{op: helper.Modify, node: file})
	if _, err := w.Stage.GetAttr(t.Context(), file); err != nil || w.setAttrs != 0 {
		t.Errorf("a GETATTR: %v, and %d calls for a SETATTR", err, w.setAttrs)
	}
	if a, err := w.Stage.Touch(t.Context(), helper.Modify, file); err != nil || a != w.attrs[file] || w.setAttrs != 1 {
		t.Errorf("a SETATTR: %+v, %v, and %d calls for a SETATTR", a, err, w.setAttrs)
	}
}

func TestForgottenNodesTakeNoMemory(t *testing.T) {
	w := newWorld()
	w.lookUp(atFile)
	w.lookUp(atDir)
	w.Nodes.Renamed(atFile, atDir, true, true)
	if w.Nodes.entryAt(atDir) != file || !w.Nodes.isOnlyAt(dir, atFile) {
		t.Errorf("after an exchange: %v", w.Nodes.entries)
	}
	w.forget(file)
	w.forget(dir)
	if len(w.Nodes.table) != 1 || len(w.Nodes.entries) != 0 {
		t.Error(w.Nodes.table, w.Nodes.entries)
	}
}

// The notice of a move and the lock of the moved directory's parent come over different streams.
func TestMovedDirectoryStaysUntilItsNoticeArrives(t *testing.T) {
	w := newWorld()
	w.lookUp(atDir)
	delete(w.names, atDir)
	expect := func(what string, subject uint64, want feed.Place) {
		a := attempt{Replayer: w.Replayer, n: feed.Queued{Notice: feed.Notice{Ino: subject}}}
		if b, err := a.bindDir(t.Context(), dir); err != nil || b.at != want {
			t.Errorf("%s: the directory is shown at %v, want %v: %v", what, b.at, want, err)
		}
	}
	expect("a change in it", file, atDir)
	expect("a change of itself", dir, feed.Place{})
	w.Nodes.Removed(atDir)
	expect("without the kernel's entry", file, feed.Place{})
}
