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
	if len(r.waiting) > 0 {
		r.printf("---- %d long tests wait for their turn; make test-long ALL=1 runs them too\n", len(r.waiting))
		r.printByPackage(r.waiting, len(r.waiting))
	}
	if o.mode.usesMachine {
		r.printTimes(o.mode, o.took)
	}
	for _, line := range r.flaky {
		r.printf("%s", line)
	}
	leftOut := r.printLeftOut()
	r.printf("%s", r.outsideCore)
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
	if m.budget > 0 && took > m.budget {
		r.printf("WARNING: that is over its budget of %.0f minutes\n", m.budget.Minutes())
	}
}

// printLeftOut lists the tests that this machine cannot run, by reason and package, and returns their number.
func (r *report) printLeftOut() (count int) {
	for _, reason := range slices.Sorted(maps.Keys(r.leftOut)) {
		r.printf("---- left out, because each %s\n", reason)
		r.printByPackage(r.leftOut[reason], 3) // about one line
		count += len(r.leftOut[reason])
	}
	return count
}

// printByPackage prints a line for each package, with at most namesShown of its tests.
func (r *report) printByPackage(tests []testID, namesShown int) {
	byPackage := map[string][]string{}
	for _, id := range tests {
		byPackage[id.pkg] = append(byPackage[id.pkg], cmp.Or(id.test, "all tests"))
	}
	for _, pkg := range slices.Sorted(maps.Keys(byPackage)) {
		r.printf("    %s: %s\n", pkg, abbreviate(byPackage[pkg], namesShown))
	}
}

func abbreviate(tests []string, namesShown int) string {
	if len(tests) <= namesShown {
		return strings.Join(tests, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(tests[:namesShown], ", "), len(tests)-namesShown)
}
