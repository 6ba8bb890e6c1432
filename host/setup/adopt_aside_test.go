package setup

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/errors"
	"dfs/node/storage"
	"dfs/tests/support/expect"
)

func TestAnInterruptedMoveOfTheOldStoreLosesNothing(t *testing.T) {
	data := t.TempDir()
	for _, dir := range []string{asideDraft + "/blocks", "raft", "aside-1", "lost+found", "disks/first"} {
		expect.NoError(t, os.MkdirAll(filepath.Join(data, dir), 0o700))
	}
	expect.WriteFile(t, filepath.Join(data, identityFile), "old")
	expect.Error(t, CheckNotAdopting(data), errors.KindInvalid, "dfs node adopt")
	if names := unfinishedEntries(data); names != nil || !lacksStore(data) {
		t.Fatalf("the rest of the store passes for a store, or for an unfinished copy: %q", names)
	}

	aside := expect.Value(moveStoreAside(data, []storage.Location{{Path: filepath.Join(data, "disks/first")}}))
	expect.Names(t, data, adoptingMark, "aside-1", "aside-2", "disks", "lost+found")
	expect.Names(t, aside, "blocks", identityFile, "raft")
}
