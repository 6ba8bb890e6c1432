// Command testrun runs one tier of the tests, and reports what a person needs of the result. scripts/test.sh starts it
// at the top of the source tree.
//
//	testrun check               the unit tests with -short, from Go's cache where nothing has changed
//	testrun short [PACKAGES…]   every test without the marker tier.Long
//	testrun core                the part of them that core.go lists
//	testrun long PACKAGES…      the tests with the marker
//	testrun long                those whose turn it is, the short tests outside the core, and the runs race and arm64
//	testrun all                 the same without turns
//	testrun -group N long       only the long tests of one group
//	testrun race                the concurrent packages under the race detector
//	testrun arm64               the tests of golden files and of parity, under qemu
//	testrun deal FILES…         no test: deals the long tests into groups, by their times in this output of go test -json
//
// The exit code is 1 if a test has failed, or was skipped without a reason from package tier or machine. With CI=true,
// a test that was left out fails the run too. Only the long run repeats a test: once, alone, and only after
// a stall of the machine (tier.Inconclusive) or tier.MissedEvent.
//
// The tests get a temporary directory of their own. When the run ends or is interrupted, testrun removes that
// directory with the processes, mounts and loop devices that belong to it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/tests/support/machine"
)

const exitInterrupted = 130

var errFailed = errors.New("the run has failed")

func main() {
	spent := flag.Duration("spent", 0, "the time that earlier steps have taken of the tier's budget")
	group := flag.String("group", "", "with long, the only group of tests to run")
	flag.Parse()
	if flag.Arg(0) == "deal" {
		if err := rewriteGroups(context.Background(), flag.Args()[1:]); err != nil {
			fmt.Fprintln(os.Stderr, "testrun:", err)
			os.Exit(1)
		}
		return
	}
	chosen, known := modes[flag.Arg(0)]
	if !known {
		fmt.Fprintln(os.Stderr, "usage: testrun check|core|short|long|all|race|arm64 [PACKAGES…], or testrun deal FILES…")
		os.Exit(2)
	}
	chosen, err := chosen.onlyGroup(*group)
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	err = runMode(ctx, chosen, flag.Args()[1:], time.Now().Add(-*spent))
	interrupted := ctx.Err() != nil
	stop()
	switch {
	case interrupted:
		fmt.Fprintln(os.Stderr, "testrun: interrupted")
		os.Exit(exitInterrupted)
	case errors.Is(err, errFailed):
		os.Exit(1)
	case err != nil:
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

func runMode(ctx context.Context, m mode, patterns []string, began time.Time) error {
	inCI := os.Getenv("CI") == "true"
	if lacks := missingFeatures(); m.usesMachine && lacks != "" {
		if inCI {
			return fmt.Errorf("with CI=true no test may be left out, but some tests cannot run here: %s", lacks)
		}
		fmt.Printf("---- some tests will be left out: %s\n", lacks)
	}
	scratch, err := openScratch(m.target)
	if err != nil {
		return err
	}
	r := &runner{scratch: scratch, report: newReport(os.Stdout), logs: logDir(m.target)}
	err = r.run(ctx, m, patterns)
	if err := scratch.close(); err != nil {
		fmt.Fprintln(os.Stderr, "testrun: cleaning up:", err)
		r.report.failures = append(r.report.failures, "cleaning up: "+err.Error()+"\n")
	}
	giveToOwnerOfTree(r.logs)
	if err != nil {
		return err
	}
	if m.isLong {
		if err := keepTimes(timesPath, r.report.finished); err != nil {
			fmt.Fprintln(os.Stderr, "testrun: keeping the times:", err)
		}
	}
	if !r.report.summarize(summaryOptions{mode: m, took: time.Since(began), inCI: inCI, logs: r.logs}) {
		return errFailed
	}
	return nil
}

// missingFeatures names what the machine lacks, so that nobody has to wait for the end of a run to learn it.
func missingFeatures() string {
	var reasons []string
	for _, check := range []machine.Feature{machine.FUSE, machine.XFS, machine.Btrfs, machine.TUN, machine.Containers} {
		if err := check(); err != nil && !slices.Contains(reasons, err.Error()) {
			reasons = append(reasons, err.Error())
		}
	}
	return strings.Join(reasons, "; ")
}
