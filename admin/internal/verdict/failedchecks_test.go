package verdict

import (
	"strings"
	"testing"
	"time"

	"dfs/internal/wire/watchpb"
	"dfs/tests/support/expect"
)

func TestFailedCheckNamesItsMachine(t *testing.T) {
	f := healthyReports("a", "b", "c").figures()
	f.Watch = &watchpb.OverviewResponse{FailedChecks: []*watchpb.FailedCheck{
		{Machine: "b", Check: "parity", UnixNanos: 1e18}, {Machine: "lap\n\x1b", Check: "newer"}}}
	j := Judge(f, time.Now())
	if j.Verdict != Healthy || len(j.Warnings) != 2 {
		t.Fatalf("%s\n%s", j.Summary(), warningLines(j))
	}
	expect.Contains(t, warningLines(j), "machine b failed a check at 2001-09-09 01:46 UTC: it computed wrong parity",
		"memory test on b", "dfs status --dismiss b", "at an unknown time: newer")
	if w := j.Warnings[0]; w.Kind != WarnFailedCheck || w.Node != "b" || w.Subject != "parity" {
		t.Errorf("%+v", w)
	}
	if w := j.Warnings[1]; strings.ContainsAny(w.Cause+w.Next, "\n\x1b") {
		t.Errorf("%q", w)
	}
}
