package copytree

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs/layout"
	"dfs/tests/support/expect"
	"dfs/tests/support/permtest"
)

func TestAPreservingCopyHasOnlyTheACLsOfItsSource(t *testing.T) {
	for _, options := range []Options{{Archive: true}, {Preserve: true, Recursive: true}} {
		options.Messages = io.Discard
		source, target := t.TempDir(), permtest.DirWithDefaultACL(t)
		must(t, os.Mkdir(source+"/dir", 0o750))
		for _, name := range []string{"new", "existing", "dir/new", "granted"} {
			must(t, os.WriteFile(filepath.Join(source, name), nil, 0o640))
		}
		must(t, unix.Mkfifo(source+"/fifo", 0o640))
		must(t, os.Symlink("new", source+"/link"))
		must(t, unix.Setxattr(source+"/granted", layout.XattrACLAccess, permtest.ACLFor(7), 0))
		must(t, os.WriteFile(target+"/existing", nil, 0o660))

		must(t, Copy(t.Context(), []Path{{Local(), source + "/."}}, Path{Local(), target}, options))
		for _, name := range []string{"/new", "/existing", "/dir", "/dir/new", "/fifo"} {
			permtest.ExpectNoACL(t, target+name)
			got, want := expect.Value(os.Stat(target+name)).Mode(), expect.Value(os.Stat(source+name)).Mode()
			if got != want {
				t.Errorf("%s has the mode %v, want %v", name, got, want)
			}
		}
		aclIn := func(dir string) []byte { return expect.Value(Local().Lgetxattr(dir+"/granted", layout.XattrACLAccess)) }
		if !bytes.Equal(aclIn(target), aclIn(source)) {
			t.Errorf("the source's ACL has become %x", aclIn(target))
		}
	}
}

func TestAPlainCopyInheritsAnACL(t *testing.T) {
	source, target := numberedTree(t, 1)+"/d00/000", permtest.DirWithDefaultACL(t)
	must(t, Copy(t.Context(), []Path{{Local(), source}}, Path{Local(), target}, Options{Messages: io.Discard}))
	_, err := Local().Lgetxattr(target+"/000", layout.XattrACLAccess)
	must(t, err)
}
