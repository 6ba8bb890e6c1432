package verdict

import (
	"testing"
	"time"

	"dfs/internal/client/checkrecord"
	"dfs/tests/support/expect"
)

func TestAutoCheckWarnings(t *testing.T) {
	outvoted := checkrecord.Findings{Chunks: 1, Outvoted: []string{"b"}}
	for pattern, change := range map[string]func(*Figures){
		`^$`:                                  func(f *Figures) { f.Checks.Compare.Unsettled, f.Checks.Fsck.Setbacks = 5, 20 },
		`found 2 problems.*run dfs fsck`:      func(f *Figures) { f.Checks.Fsck.Problems = 2 },
		`node b differs.*compare .* --repair`: func(f *Figures) { f.Checks.Compare.Pass.Findings = outvoted },
		`no majority`:                         func(f *Figures) { f.Checks.Compare.State, f.Checks.Compare.Tied = true, true },
		`fsck has no result.*too full`:        func(f *Figures) { f.Checks.Fsck.Setbacks, f.Checks.Fsck.Error = 48, "too full" },
		`dfs autocheck .* --every 7d`:         func(f *Figures) { f.Checks, f.ChecksUnreadable = nil, true },
	} {
		f := healthyReports("a", "b", "c").figures()
		f.Checks = new(checkrecord.Record)
		change(f)
		expect.Match(t, pattern, warningLines(Judge(f, time.Now())))
	}
}
