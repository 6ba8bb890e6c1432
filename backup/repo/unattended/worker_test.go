package unattended

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/node/jobs"
	"dfs/tests/support/expect"
	"dfs/tests/support/permtest"
)

func TestARefusalNamesTheClosedDirectory(t *testing.T) {
	dir, closed := permtest.BelowClosedDir(t)
	task := jobs.Task{Credentials: []byte("{}"),
		Target: dir}
	expect.Error(t, permtest.Unprivileged(func() error {
		_, err := Worker{}.Try(t.Context(), task)
		return err
	}), errors.KindAccess, "may not enter "+escape.ShellWord(closed)+";")
}
