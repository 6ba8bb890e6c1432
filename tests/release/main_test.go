package release

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

// root is the top of this source tree.
const root = "../.."

// promised is the release whose documented interface this build keeps, and beside which it runs.
var promised = harness.Release09

var record = flag.String("record", "", "write the testdata of the release with this `version` anew")

// recording reports whether a file in testdata is to be written. Files for all releases belong to the oldest.
func recording(path string) bool {
	version := filepath.Base(filepath.Dir(path))
	if version == "testdata" {
		version = harness.Release01.Version
	}
	return *record == version
}

// recordApart runs the release in a subtest, so that its processes and mounts are gone before this build starts.
func recordApart(t *testing.T, run func(t *testing.T)) {
	t.Helper()
	if !t.Run("record", run) {
		t.FailNow()
	}
}

func TestMain(m *testing.M) { harness.Main(m) }

// output runs a program in dir and returns its standard output. The error includes its standard error.
func output(dir, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	return outputOf(cmd)
}

// outputOf is output for a prepared command.
func outputOf(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, stderr.String())
	}
	return string(out), err
}

var must = expect.NoError

// recorded returns the lines of a file in testdata. With -record, it first writes the file from ofRelease.
func recorded(t *testing.T, name string, ofRelease func() []string) []string {
	t.Helper()
	path := filepath.Join("testdata", name)
	if recording(path) {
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

// checkPromised is checkKept for the interface, which may change where users gain.
func checkPromised(t *testing.T, released, current []string) {
	t.Helper()
	for _, change := range broken(released, current) {
		t.Errorf("incompatible with release %s; if users gain from that, put the upgrade step into the changelog, "+
			"and delete the line from testdata/%[1]s:\n%s", promised.Version, change)
	}
}

func checkKept(t *testing.T, released, current []string) {
	t.Helper()
	for _, change := range broken(released, current) {
		t.Errorf("incompatible with the release:\n%s", change)
	}
}
