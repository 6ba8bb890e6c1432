package release

import (
	"slices"
	"strconv"
	"testing"

	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// alwaysMixed is the number of the newest releases that are built and mixed with this build in every run.
const alwaysMixed = 1

// hasItsTurn reports whether a release is built in this run. A run with turns builds one of the older releases.
func hasItsTurn(r harness.Release) bool {
	older := harness.Releases[:len(harness.Releases)-alwaysMixed]
	i := slices.IndexFunc(older, func(o harness.Release) bool { return o.Version == r.Version })
	return i < 0 || tier.IsTurnOf(i, len(older))
}

// binaryInTurn returns a release's binary, or skips the test until the release has its turn.
func binaryInTurn(t *testing.T, r harness.Release) string {
	t.Helper()
	if !hasItsTurn(r) {
		t.Skip(tier.OtherRunTag + "the turn of release " + r.Version + ", or make test-long PKG=./tests/release")
	}
	return r.Binary(t)
}

func TestEveryReleaseHasItsTurn(t *testing.T) {
	older := len(harness.Releases) - alwaysMixed
	runs := make([]int, len(harness.Releases))
	count := func(turn string) {
		t.Setenv(tier.TurnVariable, turn)
		for i, r := range harness.Releases {
			if hasItsTurn(r) {
				runs[i]++
			}
		}
	}
	count("") // a run without turns has all
	for turn := range older {
		count(strconv.Itoa(100 + turn))
	}
	want := slices.Concat(slices.Repeat([]int{2}, older), slices.Repeat([]int{1 + older}, alwaysMixed))
	if !slices.Equal(runs, want) {
		t.Errorf("the releases are built %v times, want %v", runs, want)
	}
}
