package release

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"dfs/tests/harness"
)

// commit is the release. scripts/lint.sh names it too.
const commit = "0978fdd7a9cb5fc62bb2cbd400128722997325b2"

// root is the top of this source tree.
const root = "../.."

var record = flag.Bool("record", false, "write testdata anew from the release")

func TestMain(m *testing.M) { harness.Main(m) }

// releaseSource returns a directory with the release's source tree and, in bin/dfs, its binary.
func releaseSource(t *testing.T) string {
	t.Helper()
	dir, err := cachedRelease()
	must(t, err)
	return dir
}

func releaseBinary(t *testing.T) string {
	t.Helper()
	return filepath.Join(releaseSource(t), "bin", "dfs")
}

// cachedRelease builds the release unless the cache has it. The final rename keeps half-built trees out of the cache.
var cachedRelease = sync.OnceValues(func() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "dfs-release", commit)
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

func buildRelease(dir string) error {
	archive := filepath.Join(dir, "source.tar")
	if _, err := output(root, "git", "archive", "-o", archive, commit); err != nil {
		return fmt.Errorf("this test builds the release, commit %.7s, from git history, and cannot read that commit. "+
			"In a shallow clone, run: git fetch --unshallow\n%w", commit, err)
	}
	if _, err := output(dir, "tar", "-xf", archive); err != nil {
		return err
	}
	_, err := output(dir, "go", "build", "-buildvcs=false", "-ldflags=-X main.version="+commit[:7], "-o", "bin/dfs", "./cmd/dfs")
	return err
}

// output runs a program in dir and returns its standard output. The error includes its standard error.
func output(dir, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, stderr.String())
	}
	return string(out), err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// recorded returns the lines of a file in testdata. With -record, it first writes the file from ofRelease.
func recorded(t *testing.T, name string, ofRelease func() []string) []string {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *record {
		facts := slices.Compact(slices.Sorted(slices.Values(ofRelease())))
		must(t, os.WriteFile(path, []byte(strings.Join(facts, "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(path)
	must(t, err)
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// broken describes each released fact that is not among the current ones. A fact has the form "subject: property".
func broken(released, current []string) []string {
	bySubject := map[string][]string{}
	for _, fact := range current {
		subject, _, _ := strings.Cut(fact, ": ")
		bySubject[subject] = append(bySubject[subject], fact)
	}
	var list []string
	for _, fact := range released {
		subject, _, _ := strings.Cut(fact, ": ")
		if now := bySubject[subject]; !slices.Contains(now, fact) {
			if now == nil {
				now = []string{"gone"}
			}
			list = append(list, fmt.Sprintf("released: %s\n     now: %s", fact, strings.Join(now, "\n     now: ")))
		}
	}
	return list
}

func checkKept(t *testing.T, released, current []string) {
	t.Helper()
	for _, change := range broken(released, current) {
		t.Errorf("incompatible with the release:\n%s", change)
	}
}
