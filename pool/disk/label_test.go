package disk

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/tests/support/expect"
	"dfs/tests/support/permtest"
)

func TestARefusalNamesTheClosedDirectory(t *testing.T) {
	dir, closed := permtest.BelowClosedDir(t)
	link := filepath.Join(t.TempDir(), "link")
	expect.NoError(t, os.Symlink(dir, link))
	named := "may not enter " + escape.ShellWord(closed) + ";"
	for path, want := range map[string]string{dir: named, link: named, closed: "chown -R"} {
		expect.Error(t, permtest.Unprivileged(func() error {
			return explain(path, os.WriteFile(filepath.Join(path, temporaryName), nil, 0o600))
		}), errors.KindAccess, want)
	}
}
