// Command testreport reads the output of `go test -json` on standard input and
// shows what a person wants of it: every package's closing line as go test wrote it, the whole
// output of every test that failed, the tests that were skipped, and at its end again each failed test with its last lines. Its exit code
// is 1 if a test failed, or if one was skipped whose reason does not say "long run": what should run must run.
// With -without-root, the reason "needs root" is accepted too.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// event is one line of `go test -json`; see `go doc test2json`.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	// ImportPath is set instead of Package on the output of a build that failed.
	ImportPath string
}

// report collects events. Output is kept for each test until its outcome is known.
type report struct {
	out     io.Writer
	output  map[[2]string][]string
	failed  []string        // each test that failed, or a package in which none did, with its last lines
	broken  map[string]bool // packages with a test that failed
	skipped []string        // "package test: reason" of those that should have run
	closing []string        // the packages' own closing lines

	withoutRoot bool // tests that need root may be skipped
}

func main() {
	r := newReport(os.Stdout)
	flag.BoolVar(&r.withoutRoot, "without-root", false, "accept tests that are skipped because they need root")
	flag.Parse()
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			_, _ = fmt.Fprintln(r.out, lines.Text())
			continue
		}
		r.take(e)
	}
	os.Exit(r.end(lines.Err()))
}

func newReport(out io.Writer) *report {
	return &report{out: out, output: map[[2]string][]string{}, broken: map[string]bool{}}
}

func (r *report) take(e event) {
	key := [2]string{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		_, _ = fmt.Fprint(r.out, e.Output)
	case "output":
		if e.Test == "" && closes(e.Output) {
			r.closing = append(r.closing, e.Output)
			_, _ = fmt.Fprint(r.out, e.Output)
			return
		}
		r.output[key] = append(r.output[key], e.Output)
	case "pass":
		// go test attributes a race report to whichever parallel test has printed last.
		if text := strings.Join(r.output[key], ""); strings.Contains(text, "WARNING: DATA RACE") {
			_, _ = fmt.Fprint(r.out, text)
		}
		delete(r.output, key)
	case "skip":
		if text := strings.Join(r.output[key], ""); e.Test != "" && !r.maySkip(text) {
			r.skipped = append(r.skipped, e.Package+" "+e.Test+":\n"+text)
		}
		delete(r.output, key)
	case "fail":
		if e.Test == "" {
			r.adoptUnfinished(e.Package)
		}
		if end := lastLines(r.output[key]); end != "" || e.Test == "" && !r.broken[e.Package] {
			r.failed = append(r.failed, strings.TrimSpace(e.Package+" "+e.Test)+"\n"+end)
		}
		r.broken[e.Package] = true
		_, _ = fmt.Fprintf(r.out, "---- %s %s failed:\n%s", e.Package, e.Test, strings.Join(r.output[key], ""))
		delete(r.output, key)
	}
}

// adoptUnfinished moves the output of a package's unfinished tests to the package. When a test binary crashes, go test
// attributes the crash to the test that ran last, and reports no outcome for that test.
func (r *report) adoptUnfinished(pkg string) {
	own := [2]string{pkg, ""}
	for key, lines := range r.output {
		if key[0] == pkg && key != own {
			r.output[own] = append(r.output[own], lines...)
			delete(r.output, key)
		}
	}
}

func (r *report) maySkip(reason string) bool {
	return strings.Contains(reason, "long run") || r.withoutRoot && strings.Contains(reason, "needs root")
}

// Of a failed test so many lines are shown again, each no longer than so many bytes.
const (
	linesShown = 8
	lineLength = 300
)

// lastLines is the end of what a test said itself; "": it said nothing, as one whose subtest failed.
func lastLines(output []string) string {
	var said []string
	for line := range strings.Lines(strings.Join(output, "")) {
		text := strings.TrimSpace(line)
		if startsProcessLog := strings.HasSuffix(text, " ends with:"); startsProcessLog && len(said) > 0 {
			break // the harness adds these logs after the cause
		}
		if text == "" || text == "FAIL" || strings.HasPrefix(text, "=== ") || strings.HasPrefix(text, "--- ") || strings.HasPrefix(text, "exit status ") {
			continue
		}
		said = append(said, fmt.Sprintf("    %.*s\n", lineLength, strings.TrimRight(line, "\n")))
	}
	return strings.Join(said[max(0, len(said)-linesShown):], "")
}

// closes reports whether a package's output line is its closing one.
func closes(line string) bool {
	for _, start := range []string{"ok  \t", "FAIL\t", "?   \t"} {
		if strings.HasPrefix(line, start) {
			return true
		}
	}
	return false
}

// end shows the summary and returns the exit code. The failures come last, because a cut log keeps its end.
func (r *report) end(err error) int {
	slices.Sort(r.closing)
	_, _ = fmt.Fprintln(r.out, "---- all packages")
	for _, line := range r.closing {
		_, _ = fmt.Fprint(r.out, line)
	}
	code := 0
	if err != nil {
		_, _ = fmt.Fprintln(r.out, "reading go test's output:", err)
		code = 1
	}
	for _, s := range r.skipped {
		_, _ = fmt.Fprintf(r.out, "---- skipped, but should have run: %s", s)
		code = 1
	}
	if len(r.broken) > 0 {
		code = 1
		_, _ = fmt.Fprintln(r.out, "---- failed, with the last lines of each")
	}
	for _, f := range r.failed {
		_, _ = fmt.Fprint(r.out, f)
	}
	return code
}
