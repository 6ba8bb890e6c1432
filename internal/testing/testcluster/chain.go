package testcluster

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/testing/expect"
)

// BeginChain leaves dir as an older release does whose first backup of a chain was killed at once. dfs backup begins
// no chain, but continues this one, with backup 1.
func BeginChain(t testing.TB, dir string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(dir, 0o700))
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "000001.partial"), nil, 0o600))
}
