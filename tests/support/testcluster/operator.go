package testcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"dfs/internal/client/config"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// Paste runs a line of dfs's advice in a shell, and returns both outputs. The shell has the test's login, but not the
// nodes' addresses. So the advice for a plain cluster must name them itself.
func (c *Cluster) Paste(line string) (string, error) {
	shell := exec.Command("sh", "-c", `dfs() { "$0" "$@"; }; `+line, c.binary)
	if c.Config != "" {
		shell.Env = append(os.Environ(), config.Variable+"="+c.Config)
	}
	out, err := shell.CombinedOutput()
	return string(out), err
}

// BackupHashes extracts a whole backup, and returns its harness.Hashes. args are the flags and the target.
func (c *Cluster) BackupHashes(t testing.TB, args ...string) map[string]string {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	c.Do(t, slices.Concat([]string{"backup", "extract"}, args, []string{"/", out})...)
	hashes := harness.Hashes(t, out)
	expect.NoError(t, os.RemoveAll(out))
	return hashes
}

// WaitDiskState waits until the leader lists a pool disk in that state.
func (c *Cluster) WaitDiskState(d *harness.Disk, state report.DiskState) {
	c.WaitPool(d.Dir+" to be "+string(state), func(p report.Pool) bool { return !p.Settling && d.In(p).State == state })
}

// WaitHealed waits until all data of the pool has its redundancy.
func (c *Cluster) WaitHealed() {
	c.WaitPool("all copies", func(p report.Pool) bool { return !p.Settling && p.Safety.DegradedSegments == 0 })
}
