// Package sample has tests with each outcome, for the tests of testrun. Each notes its runs in the file SAMPLE_RUNS.
package sample

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// isFirstRun notes a run of the test.
func isFirstRun(t *testing.T) bool {
	before, _ := os.ReadFile(os.Getenv("SAMPLE_RUNS"))
	if err := os.WriteFile(os.Getenv("SAMPLE_RUNS"), append(before, t.Name()+"\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
	return !strings.Contains(string(before), t.Name()+"\n")
}

// timeOutInStall pretends that the runner, if it records stalls, has seen one of a minute.
func timeOutInStall(t *testing.T) {
	now := time.Now().UnixMilli()
	_ = os.WriteFile(os.Getenv(tier.StallsVariable), fmt.Appendln(nil, now-60_000, now), 0o644)
	tier.Inconclusive(t, time.Minute, "no leader")
}

func TestShort(t *testing.T) { isFirstRun(t) }

func TestShortTimeOut(t *testing.T) {
	if isFirstRun(t) {
		timeOutInStall(t)
	}
}

func TestLeftOut(t *testing.T) { machine.Need(t, machine.Program("no-such-program")) }

func TestOneHang(t *testing.T) {
	tier.Long(t)
	if isFirstRun(t) {
		tier.Inconclusive(t, time.Hour, "no leader")
	}
}

func TestOneTimeOut(t *testing.T) {
	tier.Long(t)
	isFirst := isFirstRun(t)
	t.Run("step", func(t *testing.T) {
		if isFirst {
			t.Log("the state of the first run")
			timeOutInStall(t)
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
		timeOutInStall(t)
	}
}

func TestWrongDataBeforeTimeOut(t *testing.T) {
	tier.Long(t)
	if isFirstRun(t) {
		t.Error("wrong data")
		timeOutInStall(t)
	}
}

func TestWrongDataAfterTimeOut(t *testing.T) {
	tier.Long(t)
	if isFirstRun(t) {
		t.Run("step", func(t *testing.T) { timeOutInStall(t) })
		t.Error("wrong data")
	}
}
