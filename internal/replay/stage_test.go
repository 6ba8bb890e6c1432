package replay

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/feed"
	"dfs/internal/replay/helper"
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
			_, err := w.Stage.Lookup(t.Context(), Request{}, c.shown.at)
			w.Stage.end()
			if !errors.Is(err, c.want) || w.pins.Load() != 0 {
				t.Errorf("%s: %v with %d pins left, want %v", name, err, w.pins.Load(), c.want)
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
	if a, err := w.Stage.Lookup(t.Context(), Request{}, atDir); err != nil || !IsPhantom(uint64(a.Ino)) {
		t.Fatal(a, err)
	}
	expect("another change", helper.Unlink, atDir, errUnscripted)
	expect("another name", helper.Rmdir, atFile, errUnscripted)
	expect("as staged", helper.Rmdir, atDir, nil)
}

func TestModifyNeverBringsANewSize(t *testing.T) {
	w := newWorld()
	defer w.Stage.end()
	for growth, want := range []error{nil, errChanged} {
		w.Stage.begin(&script{op: helper.Modify, node: file})
		a, _ := w.Stage.GetAttr(t.Context(), Request{}, file)
		a.Size += uint64(growth)
		w.attrs[file] = a
		if _, err := w.Stage.Touch(t.Context(), Request{}, helper.Modify, file); !errors.Is(err, want) {
			t.Errorf("after a growth by %d: %v, want %v", growth, err, want)
		}
	}
}

func TestPinLastsUntilTheHelperHasRun(t *testing.T) {
	for starved, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: pinMax} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			defer w.busyFor(starved).Stop()
			w.Stage.begin(&script{})
			_, _ = w.Stage.GetAttr(t.Context(), Request{}, file)
			expectDuration(t, "the pin", want, func() { poll(t.Context(), time.Minute, func() bool { return w.pins.Load() == 0 }) })
		})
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
