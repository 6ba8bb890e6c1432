package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Release is a released version of dfs.
type Release struct {
	Version, Commit string
	source          func() (string, error)
}

// The releases. Tests run only the last one. The others are built to record their stored data.
var (
	Release01 = newRelease("0.1", "0978fdd7a9cb5fc62bb2cbd400128722997325b2")
	Release02 = newRelease("0.2", "3888cbe24fea357ab67749a43ec27f14620b1051")
	Release03 = newRelease("0.3", "57b2533a04763edb9680093a00da9bb599b71828")
	Release04 = newRelease("0.4", "bc62a6f93856d91d3fac22b7b87d658a2cdfe421")
	Release05 = newRelease("0.5", "6edcdb179aa5949baa0b7d7744ce1071653a6961")
	Release06 = newRelease("0.6", "dfe29e150da5e2aecc94ea8e626d04985ec0cba7")
	Release07 = newRelease("0.7", "9524aa83a0104b39856643043379a9285e685611")
	Release08 = newRelease("0.8", "67f211f2daeb2ac12993ed3d751cd88865204d28")
	Release09 = newRelease("0.9", "f96fd35ab08e5675f1995d7710f3a29ad26d277d")
)

func newRelease(version, commit string) Release {
	return Release{version, commit, sync.OnceValues(func() (string, error) { return cachedRelease(commit) })}
}

// Source returns a directory with the release's source tree and, in bin/dfs, its binary.
func (r Release) Source(t testing.TB) string {
	t.Helper()
	dir, err := r.source()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// Binary returns the path of the release's binary.
func (r Release) Binary(t testing.TB) string {
	t.Helper()
	return filepath.Join(r.Source(t), "bin", "dfs")
}

// cachedRelease builds a release unless the cache has it. The final rename keeps half-built trees out of the cache.
func cachedRelease(commit string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "dfs-release", commit)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	lock, err := lockBuilds(filepath.Dir(dir))
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	work, err := os.MkdirTemp(filepath.Dir(dir), "building-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(work) }()
	if err := buildRelease(work, commit); err != nil {
		return "", err
	}
	return dir, os.Rename(work, dir)
}

// lockBuilds waits until no other test builds a release in the cache directory. Go's cache has a package only once it
// is compiled, so builds that overlap would each compile the packages that they have in common.
func lockBuilds(cache string) (*os.File, error) {
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Open(cache)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// buildRelease must be called from a package two levels below the top of the source tree.
func buildRelease(dir, commit string) error {
	archive := filepath.Join(dir, "source.tar")
	if err := runIn("../..", "git", "archive", "-o", archive, commit); err != nil {
		return fmt.Errorf("this test builds the release, commit %.7s, from git history, and cannot read that commit. "+
			"In a shallow clone, run: git fetch --unshallow\n%w", commit, err)
	}
	if err := runIn(dir, "tar", "-xf", archive); err != nil {
		return err
	}
	version := commit[:7]
	if number, err := os.ReadFile(filepath.Join(dir, "internal/base/version/buildinfo/number.txt")); err == nil {
		version = strings.TrimSpace(string(number)) + "+" + version // releases up to 0.7 have no number
	}
	// The releases keep their version in different variables. The linker ignores those that do not exist.
	ldflags := fmt.Sprintf("-ldflags=-w -X main.version=%[1]s -X dfs/internal/version.linked=%[1]s "+
		"-X dfs/internal/base/version.linked=%[1]s", version)
	// Inlining takes a quarter of the compiler's time. Other modules keep the flags with which Go's cache has them.
	const gcflags = "-gcflags=dfs/...=-l -dwarf=false"
	return runIn(dir, "go", "build", "-buildvcs=false", gcflags, ldflags, "-o", "bin/dfs", "./cmd/dfs")
}

func runIn(dir, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, out)
	}
	return nil
}
