package setup

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/tests/support/expect"
	"dfs/tests/support/permtest"
)

func TestADataDirectoryBelowAClosedOneIsNoNewDisk(t *testing.T) {
	dir, closed := permtest.BelowClosedDir(t)
	err := permtest.Unprivileged(func() error { return checkWritable(dir) })
	expect.Error(t, err, errors.KindPermission, "may not enter "+escape.ShellWord(closed)+";")
}
