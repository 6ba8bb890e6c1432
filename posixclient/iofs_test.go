package posixclient

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"dfs/fs/filerpc"
	"dfs/tests/support/expect"
)

func TestFSViewHasSymbolicLinks(t *testing.T) {
	c := newWorld(t, 1, filerpc.Options{}).client()
	must(t, c.Mkdir("/top", 0o755))
	must(t, c.WriteFile("/top/file", []byte("text"), 0o644))
	must(t, c.Symlink("file", "/top/link"))
	must(t, c.Symlink("top", "/alias"))
	view, out := c.FS("/alias"), t.TempDir()
	must(t, os.CopyFS(out, view))
	expect.Match(t, "^file$", expect.Value(os.Readlink(filepath.Join(out, "link"))))
	must(t, fstest.TestFS(view, "file", "link"))

	for name, want := range map[string]fs.FileMode{".": fs.ModeDir, "link": fs.ModeSymlink, "file": 0} {
		if info := expect.Value(fs.Lstat(view, name)); info.Mode().Type() != want || info.Name() != name {
			t.Errorf("Lstat of %s: %s", name, fs.FormatFileInfo(info))
		}
	}
	for _, name := range []string{".", "file", "missing", "../alias"} {
		_, err := fs.ReadLink(view, name)
		if pathErr, ok := err.(*fs.PathError); !ok || pathErr.Path != name {
			t.Errorf("ReadLink of %s: %v", name, err)
		}
	}
}
