// Package sample has tests with each outcome, for the tests of testrun. Each notes its runs in the file SAMPLE_RUNS.
package sample

import (
	"os"
	"strings"
	"testing"

	"dfs/internal/testing/machine"
	"dfs/internal/testing/tier"
)

// isFirstRun notes a run of the test.
func isFirstRun(t *testing.T) bool {
	before, _ := os.ReadFile(os.Getenv("SAMPLE_RUNS"))
	if err := os.WriteFile(os.Getenv("SAMPLE_RUNS"), append(before, t.Name()+"\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
	return !strings.Contains(string(before), t.Name()+"\n")
}

func TestShort(t *testing.T) { isFirstRun(t) }

func TestShortTimeOut(t *testing.T) {
	if isFirstRun(t) {
		tier.Inconclusive(t, "no leader")
	}
}

func TestLeftOut(t *testing.T) { machine.Need(t, machine.Program("no-such-program")) }

func TestOneTimeOut(t *testing.T) {
	tier.Long(t)
	isFirst := isFirstRun(t)
	t.Run("step", func(t *testing.T) {
		if isFirst {
			t.Log("the state of the first run")
			tier.Inconclusive(t, "no leader")
		}
	})
}

func TestSeedMissesEvent(t *testing.T) {
	tier.Long(t)
	isFirstRun(t)
	if tier.Seed(t) == 7 {
		tier.MissedEvent(t, "no repair")
	}
}

func TestTwoTimeOuts(t *testing.T) {
	tier.Long(t)
	isFirstRun(t)
	if tier.Seed(t) == 7 {
		tier.Inconclusive(t, "no leader")
	}
}

func TestWrongDataBeforeTimeOut(t *testing.T) {
	tier.Long(t)
	if isFirstRun(t) {
		t.Error("wrong data")
		tier.Inconclusive(t, "no leader")
	}
}

func TestWrongDataAfterTimeOut(t *testing.T) {
	tier.Long(t)
	if isFirstRun(t) {
		t.Run("step", func(t *testing.T) { tier.Inconclusive(t, "no leader") })
		t.Error("wrong data")
	}
}
