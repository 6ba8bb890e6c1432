package admin

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/admin/internal/verdict"
	"dfs/tests/support/expect"
)

func TestAKeyIsOnItsBoxWhileItsFileExistsThere(t *testing.T) {
	key := filepath.Join(t.TempDir(), "backup.key")
	expect.WriteFile(t, key, "key")
	f := &verdict.Figures{Members: verdict.Nodes{{ID: "this", Address: "127.0.0.1:7470"}, {ID: "other", Address: "other.invalid:7470"}}}
	for _, node := range []string{"this", "other", "removed"} {
		f.BackupJobs = append(f.BackupJobs, BackupJob{Name: node, KeyFile: key, Node: node})
	}
	if found := keysOnBox(f); !found["this"] || found["other"] || found["removed"] {
		t.Errorf("with the file: %v", found)
	}
	expect.NoError(t, os.Remove(key))
	if found := keysOnBox(f); found["this"] {
		t.Errorf("without the file: %v", found)
	}
}
