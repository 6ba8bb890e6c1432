package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

const samplePackage = "dfs/tests/tools/testrun/testdata/sample"

var must, read = expect.NoError, expect.ReadFile

// runSample runs the sample package with the real go test. It returns the runner, and the tests that ran, in order.
func runSample(t *testing.T, modeName string) (*runner, []string) {
	tier.Slow(t)
	runs := filepath.Join(t.TempDir(), "runs")
	t.Setenv("SAMPLE_RUNS", runs)
	t.Setenv(tier.StallsVariable, "") // the sample's stalls must not reach the run around this test
	t.Setenv(tier.SeedVariable, "7")
	r := &runner{scratch: &scratch{dir: t.TempDir()}, report: newReport(new(strings.Builder)), logs: t.TempDir()}
	must(t, r.run(t.Context(), modes[modeName], []string{samplePackage}))
	return r, strings.Fields(read(t, runs))
}

func failedTests(r *report) (names []string) {
	for _, test := range r.finished {
		if !test.passed {
			names = append(names, test.test)
		}
	}
	return names
}

func TestShortRunRepeatsNothing(t *testing.T) {
	r, ran := runSample(t, "short")
	if want := []string{"TestShort", "TestShortTimeOut"}; !slices.Equal(ran, want) {
		t.Errorf("ran %v, want %v", ran, want)
	}
	if failed := failedTests(r.report); !slices.Equal(failed, []string{"TestShortTimeOut"}) {
		t.Errorf("failed: %v, want only the time-out", failed)
	}
	if leftOut := r.report.leftOut["needs the program no-such-program"]; len(leftOut) != 1 {
		t.Errorf("left out: %v, want one test that needs a program", r.report.leftOut)
	}
}

func TestLongRunRepeatsOnlyInconclusiveTests(t *testing.T) {
	r, ran := runSample(t, "long")
	hang := []string{"TestOneHang"}
	wrongData := []string{"TestWrongDataBeforeTimeOut", "TestWrongDataAfterTimeOut"}
	inconclusive := []string{"TestOneTimeOut", "TestSeedMissesEvent", "TestTwoTimeOuts"}
	if want := slices.Concat(hang, inconclusive, wrongData, inconclusive); !slices.Equal(ran, want) {
		t.Errorf("ran %v, want %v", ran, want)
	}
	want := slices.Concat(hang, wrongData, []string{"TestTwoTimeOuts"})
	if failed := failedTests(r.report); !slices.Equal(failed, want) {
		t.Errorf("failed: %v, want %v", failed, want)
	}
	flaky := regexp.MustCompile("^FLAKY " + samplePackage + " TestOneTimeOut: after the machine has stalled .*: no leader")
	if len(r.report.flaky) != 2 || !flaky.MatchString(r.report.flaky[0]) {
		t.Fatalf("flaky: %q, want TestOneTimeOut and TestSeedMissesEvent", r.report.flaky)
	}
	log, _ := lineAfter(r.report.flaky[0], "its log: ")
	if kept := read(t, log); !strings.Contains(kept, "the state of the first run") {
		t.Errorf("the kept log lacks the first run's output: %q", kept)
	}
}

func TestMisplacedMarkerIsRefused(t *testing.T) {
	for source, accepted := range map[string]bool{
		`func TestA(t *testing.T) { tier.Long(t); t.Parallel() }`:                      true,
		`func TestA(t *testing.T) { t.Parallel(); tier.Long(t) }`:                      false,
		`func TestA(t *testing.T) { t.Run("b", func(t *testing.T) { tier.Long(t) }) }`: false,
		`func start(t *testing.T) { tier.Long(t) }`:                                    false,
	} {
		path := filepath.Join(t.TempDir(), "a_test.go")
		must(t, os.WriteFile(path, []byte("package a\n"+source), 0o644))
		if err := new(testPackage).readTests(path); (err == nil) != accepted {
			t.Errorf("%s: %v", source, err)
		}
	}
}
