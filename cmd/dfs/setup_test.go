package main

import (
	"path/filepath"
	"regexp"
	"testing"

	"dfs/internal/base/escape"
	"dfs/tests/support/expect"
)

func TestTheJoinLineHasTheDataDirectoryOfInit(t *testing.T) {
	t.Chdir(t.TempDir())
	out := printedBy(t, "init", "--no-start", "--listen", "127.0.0.1", "--config", "a", "--data", "my data")
	data := escape.ShellWord(expect.Value(filepath.Abs("my data")))
	expect.Match(t, `\n  dfs join --data `+regexp.QuoteMeta(data)+`\n`, out)
	expect.Contains(t, out, "pool")

	out = printedBy(t, "init", "--no-start", "--listen", "127.0.0.1", "--config", "b")
	expect.Match(t, `(?s)add --data DIR.*\n  dfs join\n`, out)
}
