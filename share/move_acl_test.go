package share

import (
	"errors"
	"io"
	"syscall"
	"testing"

	"dfs/fs/layout"
	"dfs/share/copytree"
	"dfs/tests/support/permtest"
)

func TestMovesAndArchiveCopiesInheritNoACL(t *testing.T) {
	w := newMoveWorld(t)
	w.must(w.other.Setxattr("quota", layout.XattrACLDefault, permtest.ACLFor(1234), 0))
	files := copytree.Cluster(w.other)
	from, to := copytree.Path{FS: files, Name: "source"}, copytree.Path{FS: files, Name: "quota/copied"}
	w.must(copytree.Copy(t.Context(), []copytree.Path{from}, to, copytree.Options{Archive: true, Messages: io.Discard}))
	w.must(w.move(nil))
	for _, name := range []string{"moved", "moved/sub/b", "copied", "copied/sub/b"} {
		for _, acl := range []string{layout.XattrACLAccess, layout.XattrACLDefault} {
			if _, err := w.other.Getxattr("quota/"+name, acl); !errors.Is(err, syscall.ENODATA) {
				t.Errorf("reading %s of %s: %v, want ENODATA", acl, name, err)
			}
		}
	}
}
