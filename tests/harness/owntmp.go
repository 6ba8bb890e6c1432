package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/support/machine"
)

// ownTmpVariable names the directory that a process of InOwnTmp mounts on /tmp.
const ownTmpVariable = "DFS_TEST_OWN_TMP"

// InOwnTmp runs the body of a top-level test in a new process, whose /tmp is a temporary directory of t. It is for
// stored data with fixed paths in /tmp. The mount is private, so it ends with that process. flags go to the process.
func InOwnTmp(t *testing.T, body func(*testing.T), flags ...string) {
	t.Helper()
	if dir := os.Getenv(ownTmpVariable); dir != "" {
		if err := mountOwnTmp(dir); err != nil {
			t.Fatal(err)
		}
		body(t)
		return
	}
	machine.Need(t, machine.Mounts)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	args := []string{ownTmpVariable + "=" + t.TempDir(), "DFS_BINARY=" + Binary(t),
		"unshare", "--mount", self, "-test.v", "-test.run=^" + t.Name() + "$"}
	log := filepath.Join(t.TempDir(), "log")
	process := StartProcess(t, log, "env", append(args, flags...)...)
	if !process.Wait(10 * time.Minute) {
		process.Trace()
	}
	process.Kill()
	out, _ := os.ReadFile(log) // StartProcess has created it
	if process.ExitCode() != 0 || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Fatalf("the test with its own /tmp:\n%s", out)
	}
}

// mountOwnTmp hides /tmp behind dir. The dfs binary may lie in the hidden part, so it gets a new path.
func mountOwnTmp(dir string) error {
	if err := releaseInheritedMounts(); err != nil {
		return err
	}
	binary := filepath.Join(dir, "dfs")
	if err := os.WriteFile(binary, nil, 0o755); err != nil {
		return err
	}
	if err := syscall.Mount(os.Getenv("DFS_BINARY"), binary, "", syscall.MS_BIND, ""); err != nil {
		return fmt.Errorf("mounting the binary on %s: %w", binary, err)
	}
	if err := syscall.Mount(dir, "/tmp", "", syscall.MS_BIND|syscall.MS_REC, ""); err != nil {
		return fmt.Errorf("mounting %s on /tmp: %w", dir, err)
	}
	return errors.Join(os.Setenv("TMPDIR", "/tmp"), os.Setenv("DFS_BINARY", "/tmp/dfs"))
}
