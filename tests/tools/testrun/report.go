package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// event is one line of `go test -json`; see `go doc test2json`.
type event struct {
	Time    time.Time
	Action  string
	Package string
	Test    string
	Output  string
}

// testID names a test or a subtest. With an empty test, it names the package.
type testID struct{ pkg, test string }

func (id testID) String() string { return strings.TrimSpace(id.pkg + " " + id.test) }

func (id testID) topLevel() testID {
	test, _, _ := strings.Cut(id.test, "/")
	return testID{id.pkg, test}
}

// parent returns the test of a subtest, or the package of a top-level test.
func (id testID) parent() testID {
	return testID{id.pkg, id.test[:max(0, strings.LastIndex(id.test, "/"))]}
}

// runningTest is a top-level test without an outcome so far.
type runningTest struct {
	began        time.Time
	output       strings.Builder // with that of its subtests
	inconclusive string          // the cause, if the test or a subtest was inconclusive
}

// inconclusiveRun is the first run of a top-level test that gets a second one.
type inconclusiveRun struct {
	testID
	cause, output string
}

// finishedTest is a top-level test that has passed or failed.
type finishedTest struct {
	testID
	took   time.Duration
	passed bool
}

// report collects the events of all jobs. It prints each package's closing line, and the whole output of each test that
// fails or is inconclusive.
type report struct {
	mu      sync.Mutex
	out     io.Writer
	output  map[testID][]string // until the outcome is known
	running map[testID]*runningTest

	finished      []finishedTest
	failures      []string            // each failed test or package, with its last lines
	hasFailedPart map[testID]bool     // the packages and tests in which a test or subtest has failed
	leftOut       map[string][]testID // by reason
	waiting       []testID            // the long tests of other turns
	outsideCore   string              // the lines on what make test has not run
	inconclusive  []inconclusiveRun
	flaky         []string
}

func newReport(out io.Writer) *report {
	return &report{
		out:           out,
		output:        map[testID][]string{},
		running:       map[testID]*runningTest{},
		hasFailedPart: map[testID]bool{},
		leftOut:       map[string][]testID{},
	}
}

func (r *report) printf(format string, args ...any) { _, _ = fmt.Fprintf(r.out, format, args...) }

// read takes the events of one job. It ignores those after an interrupt, which tell only of killed processes.
func (r *report) read(ctx context.Context, events io.Reader) (sawFailure bool, err error) {
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() && ctx.Err() == nil {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e = event{Action: "build-output", Output: lines.Text() + "\n"}
		}
		sawFailure = sawFailure || e.Action == "fail"
		r.take(e)
	}
	_, _ = io.Copy(io.Discard, events)
	return sawFailure, lines.Err()
}

func (r *report) take(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := testID{e.Package, e.Test}
	test := r.running[id.topLevel()]
	switch e.Action {
	case "build-output":
		r.printf("%s", e.Output)
	case "run", "cont": // a parallel test continues when its turn has come
		if id == id.topLevel() {
			if test == nil {
				test = &runningTest{}
				r.running[id] = test
			}
			test.began = e.Time
		}
	case "output":
		if e.Test == "" && closes(e.Output) {
			r.printf("%s", e.Output)
			return
		}
		r.output[id] = append(r.output[id], e.Output)
		if test != nil {
			test.output.WriteString(e.Output)
		}
	case "pass", "skip", "fail":
		if e.Action == "fail" {
			r.noteFailure(id)
		} else {
			r.noteOtherOutcome(id, e.Action == "skip")
		}
		delete(r.output, id)
		if test != nil && id == id.topLevel() {
			r.finish(id, test, e)
		}
	}
}

func (r *report) noteFailure(id testID) {
	if id.test == "" {
		r.adoptUnfinished(id)
	}
	end := lastLines(r.output[id])
	if failedOnlyThroughPart := end == "" && r.hasFailedPart[id]; !failedOnlyThroughPart {
		r.failures = append(r.failures, id.String()+"\n"+end)
	}
	r.hasFailedPart[id.parent()] = true
	r.printf("---- %s failed:\n%s", id, strings.Join(r.output[id], ""))
}

// noteOtherOutcome looks for the reason of a skip. It also looks in a test that has passed, because a package that
// leaves itself out passes, and so does a test that skips inside a synctest bubble.
func (r *report) noteOtherOutcome(id testID, skipped bool) {
	text := strings.Join(r.output[id], "")
	test := r.running[id.topLevel()]
	if cause, found := lineAfter(text, tier.InconclusiveTag); found && test != nil {
		test.inconclusive = cause
		r.printf("---- %s is inconclusive:\n%s", id, text)
		return
	}
	if reason, found := lineAfter(text, machine.LeftOutTag); found {
		r.leftOut[reason] = append(r.leftOut[reason], id)
		return
	}
	// go test attributes a race report to whichever parallel test has printed last.
	if strings.Contains(text, "WARNING: DATA RACE") {
		r.printf("%s", text)
	}
	if skipped && id.test != "" && !strings.Contains(text, tier.OtherRunTag) {
		r.failures = append(r.failures, id.String()+" was skipped, but not by package tier or machine\n"+lastLines(r.output[id]))
	}
}

// lineAfter returns the rest of the line in which tag first occurs.
func lineAfter(text, tag string) (rest string, found bool) {
	_, rest, found = strings.Cut(text, tag)
	rest, _, _ = strings.Cut(rest, "\n")
	return rest, found
}

func (r *report) finish(id testID, test *runningTest, outcome event) {
	delete(r.running, id)
	switch {
	case outcome.Action != "fail" && test.inconclusive != "":
		r.inconclusive = append(r.inconclusive, inconclusiveRun{id, test.inconclusive, test.output.String()})
	case outcome.Action != "skip":
		r.finished = append(r.finished, finishedTest{id, outcome.Time.Sub(test.began), outcome.Action == "pass"})
	}
}

// noteSecondRun lists a test as flaky if its second run has passed.
func (r *report) noteSecondRun(first inconclusiveRun, log string) {
	hasPassed := func(f finishedTest) bool { return f.testID == first.testID && f.passed }
	if slices.ContainsFunc(r.finished, hasPassed) {
		r.flaky = append(r.flaky, fmt.Sprintf("FLAKY %s: %.*s\n    its log: %s\n", first.testID, lineLength, first.cause, log))
	} else {
		failure := fmt.Sprintf("%s has not passed its second run\n    the log of the first: %s\n", first.testID, log)
		r.failures = append(r.failures, failure)
	}
}

// adoptUnfinished moves the output of a package's unfinished tests to the package. When a test binary crashes, go test
// attributes the crash to the test that ran last, and reports no outcome for that test.
func (r *report) adoptUnfinished(pkg testID) {
	for id, lines := range r.output {
		if id.pkg == pkg.pkg && id != pkg {
			r.output[pkg] = append(r.output[pkg], lines...)
			delete(r.output, id)
			delete(r.running, id)
		}
	}
}

// The summary shows this many lines of a failed test again, and this many bytes of each.
const (
	linesShown = 8
	lineLength = 300
)

// lastLines returns the end of a test's own output. It omits what go test adds.
func lastLines(output []string) string {
	var said []string
	for line := range strings.Lines(strings.Join(output, "")) {
		text := strings.TrimSpace(line)
		if startsProcessLog := strings.HasSuffix(text, " ends with:"); startsProcessLog && len(said) > 0 {
			break // the harness adds these logs after the cause
		}
		if text != "" && text != "FAIL" && !hasAnyPrefix(text, "=== ", "--- ", "exit status ") {
			said = append(said, fmt.Sprintf("    %.*s\n", lineLength, strings.TrimRight(line, "\n")))
		}
	}
	return strings.Join(said[max(0, len(said)-linesShown):], "")
}

// closes reports whether a package's output line is its closing one.
func closes(line string) bool { return hasAnyPrefix(line, "ok  \t", "FAIL\t", "?   \t") }

func hasAnyPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}
