package fuse

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/errors"
)

// blinkingFS has the files "from" and "to" in a directory that others change all the time. The second lookup of "from" finds nothing.
type blinkingFS struct {
	*raceFS
	froms atomic.Int32
}

func (f *blinkingFS) Lookup(_ context.Context, _ *fs.Caller, _ fs.Ino, name string) (fs.Entry, error) {
	ino := fs.Ino(1005)
	if name == "to" {
		ino++
	} else if f.froms.Add(1) == 2 {
		return fs.Entry{}, errors.Of(errors.KindNotExist)
	}
	return fs.Entry{Attr: f.entry(ino).Attr}, nil
}

// TestOldNameComesBack: in the second pass the kernel finds the old name gone and looks once more, when another mount has made it anew. That
// is the second pass still, whose ESTALE would reach the program. Found by TestPauses, DFS_SEED=1798232992291709809.
func TestOldNameComesBack(t *testing.T) {
	f := &blinkingFS{raceFS: &raceFS{fakeFS: &fakeFS{}}}
	dir := mountFakeWith(t, f, Options{}).Dir()
	err := unix.Rename(filepath.Join(dir, "from"), filepath.Join(dir, "to"))
	if asked, _ := f.requests(); err != unix.ENOENT || asked != 1 { // ENOENT: the RENAME's answer
		t.Errorf("%v, %d RENAME requests; want the answer to one", err, asked)
	}
}

// TestNextCall: wherever a task's rename has ended, its next one is in a first pass.
func TestNextCall(t *testing.T) {
	type step struct {
		renamesTo string // in the call that the task is in; "": that is no rename
		name      string // is looked up; with "!" before it, not found
		want      verdict
	}
	for what, steps := range map[string][]step{
		"after an ESTALE that the program got": {{"z", "y", tell}, {"z", "z", stale}, {"z", "y", tell}, {"z", "z", hide}},
		"after a second pass that ended early": {{"x", "y", tell}, {"z", "z", stale}},
		"after the old name was missing":       {{"x", "!y", tell}, {"x", "x", stale}},
		"after it was missing twice":           {{"x", "!y", tell}, {"x", "!y", tell}, {"x", "y", tell}, {"x", "x", stale}},
		"after another call has found it":      {{"x", "!y", tell}, {"", "y", tell}, {"x", "x", stale}},
	} {
		l, p := newLedger(), newPasses()
		for i, s := range append([]step{{"x", "y", tell}, {"x", "x", stale}}, steps...) {
			p.call = func(_ uint32, name string) rename { return map[string]rename{s.renamesTo: moves}[name] }
			name, missing := strings.CutPrefix(s.name, "!")
			n := looked{entryName: entryName{1, name}, since: time.Now()} // as of a mount that never has a lease
			if !missing {
				n.ino = 5
			}
			if got := p.answer(7, l, n); got != s.want {
				t.Errorf("%s: LOOKUP %d, of %s: verdict %d, want %d", what, i, name, got, s.want)
			}
		}
	}
}
