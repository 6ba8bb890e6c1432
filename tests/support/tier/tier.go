// Package tier decides in which run a test takes part, and with which seed.
//
//	make test        the core of the short tests, which are those without the marker Long; fixed seeds
//	make test-long   the other short tests; then the long ones, in turns and with the turn's seed
//	go test          the short tests; with -run, or with DFS_TIER=all, the long ones too
package tier

import (
	"flag"
	"os"
	"strconv"
	"testing"
	"time"
)

// The environment of a run. tests/tools/testrun sets it.
const (
	Variable     = "DFS_TIER" // one of the next four values, or empty
	ShortRun     = "short"
	LongRun      = "long"
	BothTiers    = "all"    // for go test without the runner
	SecondRun    = "second" // of an inconclusive test
	SeedVariable = "DFS_SEED"
)

// The reasons with which this package skips a test. tests/tools/testrun looks for them in the test's output.
const (
	OtherRunTag     = "runs elsewhere: "
	InconclusiveTag = "inconclusive: "
	MissedEventTag  = "missed event: " // follows InconclusiveTag
)

// Long moves a test to the long tier. It must be the first statement of a top-level test, because
// tests/tools/testrun finds the long tests in the source.
func Long(t *testing.T) {
	t.Helper()
	if !runsLongTests(os.Getenv(Variable), flag.Lookup("test.run").Value.String()) {
		t.Skip(OtherRunTag + "make test-long, or go test with -run or with " + Variable + "=" + BothTiers)
	}
}

// runsLongTests takes the values of Variable and of -run. Plain go test runs long tests only on request, because they need
// servers, and exceed its time-out.
func runsLongTests(tier, runPattern string) bool {
	if tier == "" {
		return runPattern != ""
	}
	return tier != ShortRun
}

// Slow keeps a unit test out of the runs with -short, which are make check and make race. A test that calls Slow itself,
// and not through a helper, also leaves the core. It stays a short test, so every run of CI has it.
func Slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip(OtherRunTag + "make test ALL=1")
	}
}

// Seed returns the seed for a test's random choices, and logs it. That is DFS_SEED, which make test-long takes from
// the turn. Without that variable, a soak takes the time, and every other run takes 1.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if text := os.Getenv(SeedVariable); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 63); err != nil {
			t.Fatalf("%s: %v", SeedVariable, err)
		}
	} else if os.Getenv("DFS_SOAK_MINUTES") != "" {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("%s=%d", SeedVariable, seed)
	return seed
}
