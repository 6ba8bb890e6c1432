package enrol

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/tests/support/golden"
)

func TestAttemptGolden(t *testing.T) {
	dir := t.TempDir()
	if err := saveAttempt(dir, attempt{Token: "01", Keys: [][]byte{{2}}}); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(dir, attemptFile))
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "attempt-v1.hex", data)
}
