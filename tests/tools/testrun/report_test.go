package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// outcome returns the events of a test that prints these lines. With an empty test they are those of the package.
func outcome(pkg, test, action string, output ...string) (list []event) {
	if test != "" {
		list = append(list, event{Action: "run", Package: pkg, Test: test})
	}
	for _, line := range output {
		list = append(list, event{Action: "output", Package: pkg, Test: test, Output: line + "\n"})
	}
	return append(list, event{Action: action, Package: pkg, Test: test})
}

func reportOf(options summaryOptions, lists ...[]event) (text string, passed bool) {
	var out strings.Builder
	r := newReport(&out)
	for _, list := range lists {
		for _, e := range list {
			r.take(e)
		}
	}
	passed = r.summarize(options)
	return out.String(), passed
}

func TestReport(t *testing.T) {
	packageFails := outcome("p", "", "fail")
	otherPasses := outcome("q", "U", "pass")
	for _, c := range []struct {
		name         string
		events       [][]event
		inCI, passes bool
		shows, hides string
	}{
		{name: "passed", events: [][]event{outcome("p", "T", "pass", "noise"), outcome("p", "", "pass", "ok  \tp\t0.1s")},
			passes: true, shows: "ok  \tp\t0.1s\n1 passed, 0 failed, 0 skipped\n", hides: "noise"},
		{name: "failed", events: [][]event{outcome("p", "T", "fail", "why"), packageFails}, shows: "why"},
		{name: "of the other tier", events: [][]event{outcome("p", "T", "skip", "runs elsewhere: make test-long"), otherPasses},
			inCI: true, passes: true, hides: "p T"},
		{name: "skipped by itself", events: [][]event{outcome("p", "T", "skip", "no /dev/fuse")}, shows: "no /dev/fuse"},
		{name: "left out", events: [][]event{outcome("p", "T", "skip", "a.go:1: left out: needs root")},
			passes: true, shows: "because each needs root\n    p: T\n0 passed, 0 failed, 1 skipped"},
		{name: "left out in CI", events: [][]event{outcome("p", "T", "skip", "left out: needs root")},
			inCI: true, shows: "CI=true"},
		{name: "a package left out", events: [][]event{outcome("p", "", "pass", "left out: needs root")},
			passes: true, shows: "p: all tests"},
		{name: "crashed", events: [][]event{{{Action: "output", Package: "p", Test: "T", Output: "panic: why\n"}}, packageFails},
			shows: "panic: why"},
		{name: "a race in another test's output",
			events: [][]event{outcome("p", "T", "pass", "WARNING: DATA RACE"), outcome("p", "U", "fail"), packageFails},
			shows:  "DATA RACE"},
		{name: "a failure without output", events: [][]event{outcome("p", "T", "fail"), packageFails}, shows: "each\np T\n"},
		{name: "a package without tests", events: [][]event{outcome("p", "", "skip"), otherPasses}, passes: true},
		{name: "no test at all", events: [][]event{outcome("p", "", "skip")}, shows: "have no test"},
		{name: "does not build", events: [][]event{{{Action: "build-output", Output: "undefined: x\n"}}, packageFails},
			shows: "undefined: x"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text, passed := reportOf(summaryOptions{inCI: c.inCI}, c.events...)
			if passed != c.passes {
				t.Errorf("passed: %v", passed)
			}
			if !strings.Contains(text, c.shows) || c.hides != "" && strings.Contains(text, c.hides) {
				t.Errorf("output %q: want %q in it, not %q", text, c.shows, c.hides)
			}
		})
	}
}

func TestSlowestTestsAndBudget(t *testing.T) {
	var lists [][]event
	for seconds := range slowestShown + 2 {
		list := outcome("p", fmt.Sprint("T", seconds), "pass")
		list[1].Time = list[0].Time.Add(time.Duration(seconds) * time.Second)
		lists = append(lists, list)
	}
	short := modes["short"]
	for took, warns := range map[time.Duration]bool{short.budget: false, short.budget + time.Second: true} {
		text, passed := reportOf(summaryOptions{mode: short, took: took}, lists...)
		hasSlowest := strings.Contains(text, "tests\n    11 s  p T11\n") && strings.Contains(text, "2 s  p T2\n---- make test took")
		if !passed || !hasSlowest || strings.Contains(text, "over its budget") != warns {
			t.Errorf("after %s, the run passed: %v, with the report\n%s", took, passed, text)
		}
	}
}

func TestFailedAtTheEnd(t *testing.T) {
	var long []string
	for i := range 100 {
		long = append(long, fmt.Sprint("    line ", i))
	}
	text, _ := reportOf(summaryOptions{},
		outcome("p", "T/sub", "fail", "=== RUN   T/sub", "    p_test.go:3: why", "log of node a ends with:", "noise",
			"    --- FAIL: T/sub (0.00s)"),
		outcome("p", "T", "fail", "=== RUN   T", "--- FAIL: T (0.00s)"),
		outcome("p", "Long", "fail", append(long, "--- FAIL: Long (0.00s)")...),
		outcome("p", "", "fail", "FAIL", "exit status 1", "FAIL\tp\t0.1s"),
		outcome("q", "", "fail", "cannot start "+strings.Repeat("x", 400), "FAIL\tq\t0.1s"),
		outcome("r", "", "fail", "FAIL\tr [build failed]"),
	)
	want := "p T/sub\n        p_test.go:3: why\n" +
		"p Long\n    " + strings.Join(long[100-linesShown:], "\n    ") + "\n" +
		"q\n    cannot start " + strings.Repeat("x", lineLength-len("cannot start ")) + "\n" +
		"r\n" +
		"0 passed, 4 failed, 0 skipped\n"
	if _, got, _ := strings.Cut(text, "---- failed, with the last lines of each\n"); got != want {
		t.Errorf("the end is\n%s\nwant\n%s", got, want)
	}
}
