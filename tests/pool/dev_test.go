package pool

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// The second start is of a moved data directory, and without --pool.
func TestDevPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := t.TempDir()
	data, mnt := filepath.Join(dir, "data"), filepath.Join(dir, "mnt")
	dfs := func(args ...string) string {
		t.Helper()
		out, err := exec.Command(harness.Binary(t), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("dfs %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	t.Cleanup(func() { dfs("dev", "stop", "--data", data) })
	banner := dfs("dev", "--pool", "--background", "--data", data, mnt)
	status := strings.Fields(regexp.MustCompile(`pool status .*`).FindString(banner))
	want := map[string]string{"film": harness.WriteRandom(t, filepath.Join(mnt, "film"), "film", 1, 4*mib)}
	if out := dfs(append(status, "--wait-idle", "--wait", "1m")...); !strings.Contains(out, "space   4") {
		t.Errorf("an idle pool lacks the file:\n%s", out)
	}
	dfs("dev", "stop", "--data", data)
	must(t, os.Rename(data, data+"2"))
	data += "2"
	dfs("dev", "--background", "--data", data, mnt)
	harness.SameTree(t, "after a restart", want, harness.Hashes(t, mnt))

	for _, step := range [][]string{{"0", "/"}, {"4", "--undo", "/film"}} {
		dfs(append([]string{"pool", "keep", "-c", status[2]}, step[1:]...)...)
		harness.Eventually(t, patience, "the file to move", func() bool {
			return strings.Contains(dfs(status...), "space   "+step[0])
		})
	}
	harness.SameTree(t, "after moving back and forth", want, harness.Hashes(t, mnt))
}
