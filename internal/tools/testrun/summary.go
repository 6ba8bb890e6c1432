package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

const slowestShown = 10

type summaryOptions struct {
	mode mode
	took time.Duration
	inCI bool
	logs string
}

// summarize ends the report, and returns whether the run has passed. The failures come last, because a cut log keeps
// its end.
func (r *report) summarize(o summaryOptions) (passed bool) {
	if o.mode.budget > 0 {
		r.printTimes(o.mode, o.took)
	}
	for _, line := range r.flaky {
		r.printf("%s", line)
	}
	leftOut := r.printLeftOut()
	failures := r.failures
	if o.inCI && leftOut > 0 {
		failures = append(failures, "with CI=true no test may be left out\n")
	}
	if len(r.finished)+leftOut+len(failures) == 0 {
		failures = append(failures, "these packages have no test for make "+o.mode.target+"\n")
	}
	if len(failures) > 0 {
		r.printf("---- failed, with the last lines of each\n%s", strings.Join(failures, ""))
		if _, err := os.Stat(o.logs); err == nil {
			r.printf("the logs of nodes and mounts are in %s\n", o.logs)
		}
	}
	passes := 0
	for _, test := range r.finished {
		if test.passed {
			passes++
		}
	}
	r.printf("%d passed, %d failed, %d skipped\n", passes, len(failures), leftOut)
	return len(failures) == 0
}

func (r *report) printTimes(m mode, took time.Duration) {
	slowest := slices.Clone(r.finished)
	slices.SortStableFunc(slowest, func(a, b finishedTest) int { return cmp.Compare(b.took, a.took) })
	r.printf("---- the slowest tests\n")
	for _, test := range slowest[:min(len(slowest), slowestShown)] {
		r.printf("%6.0f s  %s\n", test.took.Seconds(), test.testID)
	}
	r.printf("---- make %s took %s\n", m.target, took.Round(time.Second))
	if took > m.budget {
		r.printf("WARNING: that is over its budget of %.0f minutes\n", m.budget.Minutes())
	}
}

// printLeftOut lists the tests that this machine cannot run, by reason and package, and returns their number.
func (r *report) printLeftOut() (count int) {
	for _, reason := range slices.Sorted(maps.Keys(r.leftOut)) {
		r.printf("---- left out, because each %s\n", reason)
		byPackage := map[string][]string{}
		for _, id := range r.leftOut[reason] {
			byPackage[id.pkg] = append(byPackage[id.pkg], cmp.Or(id.test, "all tests"))
			count++
		}
		for _, pkg := range slices.Sorted(maps.Keys(byPackage)) {
			r.printf("    %s: %s\n", pkg, abbreviate(byPackage[pkg]))
		}
	}
	return count
}

// abbreviate keeps a package's list of tests within about one line.
func abbreviate(tests []string) string {
	const namesShown = 3
	if len(tests) <= namesShown {
		return strings.Join(tests, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(tests[:namesShown], ", "), len(tests)-namesShown)
}
