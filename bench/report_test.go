package main

import (
	"cmp"
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

func oneRound(value float64) figure {
	return figure{Median: value, Rounds: []float64{value}, Shrink: 1}
}

func reportedResults() results {
	return results{Machine: "a system call takes 1µs", RoundTripMillis: 0.619, Rows: []rowResult{
		{Name: "unpack", Title: "tar <&>", Unit: "s", LowerIsBetter: true, Target: target{systemLoopback, 1.5}, Systems: map[string]figure{
			systemBox: oneRound(2), systemPool: oneRound(4), systemMooseFS: oneRound(8), systemGlusterFS: oneRound(1)}},
		{Name: "read", Title: "read", Unit: "MB/s", Target: target{systemLoopback, 0.6}, Systems: map[string]figure{
			systemBox: oneRound(599), systemPool: oneRound(500), systemLoopback: oneRound(1000),
			systemMooseFS: oneRound(200), systemGlusterFS: {Error: "glusterd is not installed"}}},
		{Name: "follow", Title: "follow", Unit: "ms", LowerIsBetter: true, Target: target{Value: 10},
			Systems: map[string]figure{systemPool: oneRound(5)}},
	}}
}

// The report is written into a copy of the real page, which must keep its markers.
func TestReport(t *testing.T) {
	dir := t.TempDir()
	resultsPath, pagePath := filepath.Join(dir, "results.json"), filepath.Join(dir, "page.md")
	page, err := os.ReadFile("../docs/reference/performance.md")
	if err := cmp.Or(err, os.WriteFile(pagePath, page, 0o644), reportedResults().addTo(resultsPath)); err != nil {
		t.Fatal(err)
	}
	var reports []string
	for range 2 {
		if err := writeReport(resultsPath, pagePath); err != nil {
			t.Fatal(err)
		}
		page, _ = os.ReadFile(pagePath)
		reports = append(reports, string(page))
	}
	if reports[0] != reports[1] {
		t.Error("a second report changed the page")
	}
	for _, want := range []string{
		"a system call takes 1µs",
		"| workload | dfs, 1 box | mergerfs | dfs, 3 nodes | MooseFS | GlusterFS | ext4 |",
		"| `read`: read | 599 MB/s | - | 500 MB/s | 200 MB/s | failed | - |\n\n### Databases",
		"| 2.00 s | - | 4.00 s | 8.00 s | 1.00 s | - |",
		"| `follow`: follow | 5.00 ms | - | - |\n",
		"`read` failed on `glusterfs`: glusterd is not installed.",
		"## Method",
	} {
		if !strings.Contains(reports[0], want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	var plot struct {
		Texts []string `xml:"text"`
	}
	data, _ := os.ReadFile(filepath.Join(dir, peersPlotFile))
	if err := xml.Unmarshal(data, &plot); err != nil || !strings.Contains(strings.Join(plot.Texts, ""), "tar <&>") {
		t.Errorf("the plot has the texts %q: %v", plot.Texts, err)
	}
}

// The real results fill the real page.
func TestNoTableIsMostlyDashes(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"performance.md", "performance.json", boxesResultsFile} {
		data, err := os.ReadFile(filepath.Join("../docs/reference", name))
		if err := cmp.Or(err, os.WriteFile(filepath.Join(dir, name), data, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	pagePath := filepath.Join(dir, "performance.md")
	if err := writeReport(filepath.Join(dir, "performance.json"), pagePath); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(string(page), "\n\n") {
		if !strings.HasPrefix(paragraph, "| workload |") {
			continue
		}
		rows, columns := strings.Count(paragraph, "\n| `"), strings.Count(paragraph, "---:")
		if dashes := strings.Count(paragraph, " - |"); rows == 0 || dashes > rows*columns/5 {
			t.Errorf("%d of %d cells are dashes:\n%s", dashes, rows*columns, paragraph)
		}
	}
}

func TestTicksEncloseAllMarks(t *testing.T) {
	if got, want := peersPlot(reportedResults().Rows).ticks(), []float64{0.2, 0.5, 1, 2, 5}; !slices.Equal(got, want) {
		t.Errorf("the ticks are %v, want %v", got, want)
	}
}

func TestReportNeedsMarkers(t *testing.T) {
	if _, err := replacePart("<!-- begin generated: speed -->\nprose", "speed", "table"); err == nil {
		t.Error("a part without an end was replaced")
	}
}

func TestMissingPeerIsReported(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s, dir := &peerSystem{peer: mooseFS}, t.TempDir()
	if err := s.start(dir); err == nil || !strings.Contains(err.Error(), "mfsmaster is not installed") {
		t.Errorf("start returned %v", err)
	}
	left, _ := os.ReadDir(dir)
	if err := s.stop(); err != nil || len(left) > 0 {
		t.Errorf("stop returned %v, and %d files are left", err, len(left))
	}
}

func TestATableOfSeveralRunsSaysSo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.json")
	for _, step := range []struct {
		run, system string
		isMixed     bool
	}{
		{run: "first", system: systemPool},
		{run: "second", system: systemLoopback}, // the table lacks this column
		{run: "third", system: systemMooseFS, isMixed: true},
		{run: "third", system: systemPool},
	} {
		r := results{run: step.run}
		r.set(rowResult{Name: "read"}, step.system, oneRound(1))
		expect.NoError(t, r.addTo(path))
		text := table(expect.Value(readResults(path)).Rows, reportedSystems...)
		if strings.Contains(text, "several runs") != step.isMixed {
			t.Errorf("after %+v:\n%s", step, text)
		}
	}
}
