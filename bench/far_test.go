package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/expect"
)

func TestFarVerdicts(t *testing.T) {
	const ms = time.Millisecond
	judged := farCell{"row", systemDFS, 20 * ms}
	report := farReport{
		systems:    []string{systemDFS, systemBefore, systemSSHFS},
		roundTrips: []time.Duration{5 * ms, 20 * ms},
		samples: map[farCell]farSample{
			{"row", systemDFS, 5 * ms}:     {took: 150 * ms}, // 10 trips and 100 ms of work
			judged:                         {took: 300 * ms, linkBytes: 1000, fileBytes: 6e6},
			{"row", systemBefore, 20 * ms}: {took: ms},
			{"row", systemSSHFS, 20 * ms}:  {took: 290 * ms},
		},
	}
	for bound, want := range map[farBound]farVerdict{
		{trips: 15}:             boundMet,
		{trips: 10}:             boundMetBySlope,
		{trips: 9}:              boundMissed,
		{trips: 15, bytes: 999}: boundMissed,
		{linkShare: 0.75}:       boundMet,
		fillsTheLink:            boundMissed,
		levelWithPeers:          boundMet,
		aheadOfPeers:            boundMissed,
	} {
		if text, got := report.judge(judged, bound); got != want {
			t.Errorf("%s: %v, want %v", text, got, want)
		}
	}
	report.systems = []string{systemDFS}
	if _, got := report.judge(judged, aheadOfPeers); got != boundLacksPeer {
		t.Errorf("without a peer: %v", got)
	}
}

func TestSlowestOfFiveRoundsCounts(t *testing.T) {
	c := config{rounds: 3}
	for _, row := range []struct {
		farRow
		want time.Duration
	}{{farRow{}, 2 * time.Second}, {farRow{slowestOf: 5}, 5 * time.Second}} {
		var samples []farSample
		for c.needsRound(row.farRow, systemDFS, len(samples), time.Duration(len(samples))*time.Second) {
			samples = append(samples, farSample{took: time.Duration(len(samples)+1) * time.Second})
		}
		if got := row.counted(samples).took; got != row.want {
			t.Errorf("with slowestOf %d, the round of %v counts, want %v", row.slowestOf, got, row.want)
		}
	}
}

func TestStoppedProgramsAreMarked(t *testing.T) {
	for lines, want := range map[int]string{0: "> 4000 ms", 25: "≈ 16000 ms"} {
		sample := farSample{took: 4 * time.Second}
		sample.extrapolate(lines, 100)
		if got := sample.timeCell(); got != want {
			t.Errorf("after %d of 100 lines: %s, want %s", lines, got, want)
		}
	}
}

func TestThePageKeepsNoFarFigureOfAnotherRun(t *testing.T) {
	report := farReport{page: filepath.Join(t.TempDir(), "page.md")}
	page := expect.Value(os.ReadFile("../docs/reference/performance.md"))
	expect.NoError(t, os.WriteFile(report.page, page, 0o644))
	if report.writePage() == nil {
		t.Error("a run without figures has replaced the table")
	}
	report.samples = map[farCell]farSample{
		{"farrm", systemDFS, judgedRoundTrip}:     {took: 1800 * time.Millisecond},
		{"farrm", systemMooseFS, judgedRoundTrip}: {took: 30 * time.Second, completeness: extrapolated},
		{"farread", systemDFS, judgedRoundTrip}:   {took: 2 * time.Second, fileBytes: 33e6},
	}
	expect.NoError(t, report.writePage())
	const want = "---: |\n| `farrm`: `rm -rf` | 1.8 s | ≈ 30 s | - |\n| `farread`: read 32 MiB | 16.5 MB/s | - | - |\n\n"
	if got := string(expect.Value(os.ReadFile(report.page))); !strings.Contains(got, want) {
		t.Errorf("the page lacks %q:\n%s", want, got)
	}
}
