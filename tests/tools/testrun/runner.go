package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/tests/support/tier"
)

// runner runs go test commands, and passes their output to the report.
type runner struct {
	scratch *scratch
	report  *report
	logs    string   // the directory for the logs of failed and flaky tests
	env     []string // of every command
}

func (r *runner) run(ctx context.Context, m mode, patterns []string) error {
	if err := os.RemoveAll(r.logs); err != nil {
		return fmt.Errorf("removing the logs of the last run: %w", err)
	}
	r.env = slices.Concat([]string{"DFS_LOGS=" + r.logs}, os.Environ(), r.scratch.env()) // a later value wins
	packages, err := findPackages(ctx, patterns)
	if err != nil {
		return err
	}
	wholeTree := len(patterns) == 0
	if m.takesTurns && wholeTree {
		groups, err := parseGroups(committedGroups)
		if err != nil {
			return err
		}
		packages, r.report.waiting = takeTurn(packages, groups, turn)
	}
	if m.isLong {
		seed := tier.SeedVariable + "=" + seedOfRun()
		stalls := filepath.Join(r.scratch.dir, "stalls")
		defer tier.RecordStalls(stalls)()
		r.env = append(r.env, seed, tier.StallsVariable+"="+stalls)
		r.report.printf("---- turn %d, %s\n", turn, seed)
	}
	if m.isCore {
		r.report.outsideCore = describeOutsideCore(packages)
	}
	if m.usesMachine && slices.ContainsFunc(packages, testPackage.isSuite) {
		if err := r.buildBinary(ctx); err != nil {
			return err
		}
	}
	for _, s := range m.plan(packages, wholeTree) {
		if err := r.runStage(ctx, s); err != nil {
			return err
		}
	}
	return r.repeatInconclusive(ctx, packages)
}

// buildBinary links dfs once for all suites.
func (r *runner) buildBinary(ctx context.Context) error {
	if os.Getenv("DFS_BINARY") != "" {
		return nil
	}
	r.report.printf("---- building dfs\n")
	binary := filepath.Join(r.scratch.dir, "bin", "dfs")
	r.env = append(r.env, "DFS_BINARY="+binary)
	build := r.goCommand(ctx, "build", "-o", binary, "./cmd/dfs")
	build.Stdout = os.Stdout
	if err := build.Run(); err != nil {
		return fmt.Errorf("building dfs: %w", err)
	}
	return nil
}

// goCommand returns a command in a process group of its own. So Ctrl-C reaches only this process, and the tests'
// processes still have their parents when killProcesses looks for them.
func (r *runner) goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = r.env
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error {
		killProcesses(r.scratch.dir)
		return nil
	}
	return cmd
}

func (r *runner) runStage(ctx context.Context, s stage) error {
	r.report.printf("---- %s\n", s.title)
	began := time.Now()
	var running errgroup.Group
	running.SetLimit(cmp.Or(s.atOnce, packagesAtOnce))
	for _, j := range s.jobs {
		running.Go(func() error { return r.runJob(ctx, j) })
	}
	err := running.Wait()
	r.report.printf("---- %s took %s\n", s.title, time.Since(began).Round(time.Second))
	return err
}

// runJob returns no error for a failed test, because the report has that.
func (r *runner) runJob(ctx context.Context, j job) error {
	cmd := r.goCommand(ctx, slices.Concat([]string{"-C", j.module, "test", "-json"}, j.flags, j.packages)...)
	cmd.Env = slices.Concat(cmd.Env, j.env)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	sawFailure, readErr := r.report.read(ctx, events)
	err = cmd.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil && !sawFailure {
		return fmt.Errorf("go test %s: %w", strings.Join(j.packages, " "), err)
	}
	return readErr
}

// repeatInconclusive runs each inconclusive test once more, alone.
func (r *runner) repeatInconclusive(ctx context.Context, packages []testPackage) error {
	for _, first := range r.report.inconclusive {
		i := slices.IndexFunc(packages, func(p testPackage) bool { return p.ImportPath == first.pkg })
		if i < 0 {
			return errors.New("an inconclusive test is in no known package: " + first.String())
		}
		log, err := keepLog(r.logs, first)
		if err != nil {
			return err
		}
		r.report.printf("---- running %s once more, alone\n", first.testID)
		second := packages[i].job(tier.SecondRun, first.test)
		if strings.HasPrefix(first.cause, tier.MissedEventTag) {
			second.env = append(second.env, otherSeed())
		}
		if err := r.runJob(ctx, second); err != nil {
			return err
		}
		r.report.noteSecondRun(first, log)
	}
	return nil
}

// seedOfRun returns the seed that the user has chosen, or else that of the turn.
func seedOfRun() string { return cmp.Or(os.Getenv(tier.SeedVariable), fmt.Sprint(seedOfTurn(turn))) }

// otherSeed returns the variable for a seed that lies far behind this run's, because a test may use consecutive seeds.
func otherSeed() string {
	seed, _ := strconv.ParseUint(seedOfRun(), 10, 64) // tier.Seed refuses a bad one
	return fmt.Sprintf("%s=%d", tier.SeedVariable, seed+1000)
}
