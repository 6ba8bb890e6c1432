package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// ReleaseCommit is the released version. scripts/lint.sh names it too.
const ReleaseCommit = "0978fdd7a9cb5fc62bb2cbd400128722997325b2"

// ReleaseSource returns a directory with the release's source tree and, in bin/dfs, its binary.
func ReleaseSource(t testing.TB) string {
	t.Helper()
	dir, err := cachedRelease()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// ReleaseBinary returns the path of the release's binary.
func ReleaseBinary(t testing.TB) string {
	t.Helper()
	return filepath.Join(ReleaseSource(t), "bin", "dfs")
}

// cachedRelease builds the release unless the cache has it. The final rename keeps half-built trees out of the cache.
var cachedRelease = sync.OnceValues(func() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "dfs-release", ReleaseCommit)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(filepath.Dir(dir), "building-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(work) }()
	if err := buildRelease(work); err != nil {
		return "", err
	}
	if err := os.Rename(work, dir); err != nil && !os.IsExist(err) { // another test process may have been faster
		return "", err
	}
	return dir, nil
})

// buildRelease must be called from a package two levels below the top of the source tree.
func buildRelease(dir string) error {
	archive := filepath.Join(dir, "source.tar")
	if err := runIn("../..", "git", "archive", "-o", archive, ReleaseCommit); err != nil {
		return fmt.Errorf("this test builds the release, commit %.7s, from git history, and cannot read that commit. "+
			"In a shallow clone, run: git fetch --unshallow\n%w", ReleaseCommit, err)
	}
	if err := runIn(dir, "tar", "-xf", archive); err != nil {
		return err
	}
	return runIn(dir, "go", "build", "-buildvcs=false", "-ldflags=-X main.version="+ReleaseCommit[:7], "-o", "bin/dfs", "./cmd/dfs")
}

func runIn(dir, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, out)
	}
	return nil
}
