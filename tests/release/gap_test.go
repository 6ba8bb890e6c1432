package release

import (
	"bufio"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/internal/testing/expect"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// TestGapEndsAMixedSession stops a mount for longer than its lease. Absence needs both a new leader and a new mount.
// With only one of them, the session ends although nobody wants its locks, and the mount goes on with a new one.
func TestGapEndsAMixedSession(t *testing.T) {
	tier.Long(t)
	bothWays(t, []harness.Release{harness.Release05}, func(t *testing.T, b builds) {
		c := b.start(t, 1)
		c.UseBinary(b.second)
		other, sleeper := c.Mount(), c.Mount("--lease", "2s")
		checkSharing(t, "shared", other, sleeper)
		writeLocked := holdLock(t, sleeper.Path("shared"))

		sleeper.Process().Signal(syscall.SIGSTOP)
		defer sleeper.Process().Signal(syscall.SIGCONT)
		harness.Eventually(t, time.Minute, "the stopped mount's session to end", func() bool {
			return !strings.Contains(c.Run("session", "ls"), sleeper.Dir)
		})
		sleeper.Process().Signal(syscall.SIGCONT)

		expect.Match(t, "Input/output error", writeLocked())
		checkSharing(t, "shared", other, sleeper)
		checkFileLocks(t, "shared", other, sleeper)
		expect.Names(t, other.Dir, "shared")
	})
}

// holdLock has a shell lock a file. write makes it write through that descriptor, and returns its complaints.
// If the test had the descriptor itself, each of its child processes would wait for the stopped mount to close it.
func holdLock(t *testing.T, path string) (write func() string) {
	t.Helper()
	shell := exec.Command("sh", "-ec", `exec 3<>"$0" 2>&1; flock 3; echo; read -r _; LC_ALL=C env echo more >&3`, path)
	input, output := expect.Value(shell.StdinPipe()), bufio.NewReader(expect.Value(shell.StdoutPipe()))
	must(t, shell.Start())
	t.Cleanup(func() {
		_ = input.Close()
		_ = shell.Wait() // it fails with the write
	})
	expect.Match(t, `\A\n`, expect.Value(output.ReadString('\n')))
	return func() string {
		_, err := io.WriteString(input, "\n")
		must(t, err)
		return string(expect.Value(io.ReadAll(output)))
	}
}
