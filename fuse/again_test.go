package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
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
