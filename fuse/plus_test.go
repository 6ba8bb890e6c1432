package fuse

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"dfs/fs"
)

// longDirFS has a directory of many files, and counts the entries that it lists with attributes.
type longDirFS struct {
	*stableFS
	plus atomic.Int32
}

const longDirFiles = 8 * plusEntries

func (f *longDirFS) ReadDir(_ context.Context, _ fs.Handle, cookie uint64, plus bool, yield func(fs.DirEntry) bool) error {
	for i := cookie; i < longDirFiles; i++ {
		if !yield(fs.DirEntry{Name: fmt.Sprint("file", i), Ino: fs.Ino(10000 + i), Type: syscall.S_IFREG, Cookie: i + 1}) {
			break
		}
		if plus {
			f.plus.Add(1)
		}
	}
	return nil
}

func TestListingGetsAttributesWhileTheyAreWanted(t *testing.T) {
	f := &longDirFS{stableFS: &stableFS{fakeFS: &fakeFS{perName: true}}}
	m := mountFakeWith(t, f, Options{})
	dir, err := os.Open(m.Dir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	if _, err := dir.Readdirnames(longDirFiles / 2); err != nil {
		t.Fatal(err)
	}
	if n := f.plus.Swap(0); n < plusEntries || n >= 2*plusEntries {
		t.Errorf("%d entries of a plain listing got attributes, want about %d", n, plusEntries)
	}
	if _, err := os.Lstat(filepath.Join(m.Dir(), "dir")); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.Readdirnames(0); err != nil {
		t.Fatal(err)
	}
	if n := f.plus.Load(); n < longDirFiles/2-plusEntries {
		t.Errorf("after a lookup, %d of the remaining %d entries got attributes", n, longDirFiles/2)
	}
}
