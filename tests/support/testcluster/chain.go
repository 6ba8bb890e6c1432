package testcluster

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/support/expect"
)

// AddToChain adds a backup to the chain in dir, and leaves the directory and its snapshot as release 0.8 did. The first
// backup is full, and all are marked as having passed fsck. dfs runs a command, and returns its standard output.
// flags are for dfs backup. The results are the new file and its snapshot.
func AddToChain(t testing.TB, dfs func(args ...string) (string, error), dir string, flags ...string,
) (file, snapshot string) {
	t.Helper()
	run := func(args ...string) string {
		t.Helper()
		out, err := dfs(args...)
		expect.NoError(t, err)
		return out
	}
	id := chainID(t, dir)
	snapshotOf := func(number int) string { return fmt.Sprintf("backup-%s-%06d", id, number) }
	number := len(expect.Value(filepath.Glob(dir+"/*.dfsb"))) + 1
	run("snapshot", "create", snapshotOf(number))
	args := append([]string{"backup", "-", "--snapshot", snapshotOf(number)}, flags...)
	if number > 1 {
		args = append(args, "--since", snapshotOf(number-1))
	}
	stem := fmt.Sprintf("%s/%06d", dir, number)
	expect.NoError(t, os.WriteFile(stem+".dfsb", []byte(run(args...)), 0o600))
	expect.NoError(t, os.WriteFile(stem+".passed-fsck", nil, 0o600))
	if number > 1 {
		run("snapshot", "rm", snapshotOf(number-1))
	}
	return stem + ".dfsb", snapshotOf(number)
}

// chainID returns the id of a chain's directory. It creates both if needed.
func chainID(t testing.TB, dir string) string {
	t.Helper()
	const magic = "dfs-backup-directory"
	var stored struct {
		ID string `json:"id"`
	}
	path := filepath.Join(dir, "directory.json")
	if b, err := os.ReadFile(path); err == nil {
		expect.NoError(t, jsonfile.Decode(b, magic, 1, &stored))
		return stored.ID
	}
	stored.ID = hex.EncodeToString([]byte(rand.Text()[:4]))
	expect.NoError(t, os.MkdirAll(dir, 0o700))
	expect.NoError(t, os.WriteFile(path, expect.Value(jsonfile.Encode(magic, 1, stored)), 0o600))
	return stored.ID
}
