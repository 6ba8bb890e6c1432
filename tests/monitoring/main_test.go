package monitoring

import (
	"os/exec"
	"testing"
	"time"

	"dfs/tests/harness"
)

const patience = 2 * time.Minute

func TestMain(m *testing.M) { harness.Main(m) }

// dfs runs a command, and returns all that it printed and its exit code.
func dfs(t *testing.T, args ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}
