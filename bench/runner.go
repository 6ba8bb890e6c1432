package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/cmd/dfs/cli/workload"
)

// reporter receives the result of one round of one row.
type reporter func(row workload.Row, value float64, used costs, err error)

// subject is something that rows are measured on: a mounted file system, or bare Raft.
type subject interface {
	supports(workload.Row) bool
	start(context.Context) error
	measure(ctx context.Context, plan workload.Group, report reporter) error
	// stop is also called after a failed start.
	stop() error
}

// entrant is a subject with its part of a run.
type entrant struct {
	subject
	name     string
	plans    []workload.Group // by group; empty where no selected row runs on the subject
	startErr error
}

// runner measures the selected rows on all systems. The systems run side by side and take turns, one group at a time.
type runner struct {
	c        config
	selected map[string]bool
	results  *results
	failures []error
}

// runRows measures and prints the selected rows. It fails if a row fails or misses its target on dfs.
func runRows(ctx context.Context, c config, machine string, selected map[string]bool) error {
	for name := range strings.SplitSeq(c.systems, ",") {
		if _, err := newSystem(c, name); name != systemRaft && errors.Is(err, errNoSuchSystem) {
			return fmt.Errorf("-systems %q: %w", name, err)
		}
	}
	r := &runner{c: c, selected: selected, results: newResults(machine)}
	entrants := r.entrants()
	if len(entrants) == 0 {
		return nil
	}
	if err := r.save(); err != nil {
		return err
	}
	r.measureAll(ctx, entrants)
	return errors.Join(append(r.failures, r.print(entrants))...)
}

// measureAll starts the entrants, lets them take turns, and stops them.
func (r *runner) measureAll(ctx context.Context, entrants []*entrant) {
	var starting sync.WaitGroup
	for _, e := range entrants {
		starting.Go(func() { e.startErr = e.start(ctx) })
	}
	starting.Wait()
	for _, e := range entrants {
		r.results.RoundTripMillis = max(r.results.RoundTripMillis, float64(roundTripOf(e.subject).Microseconds())/1000)
	}
	for group := range entrants[0].plans {
		for round := range r.c.rounds {
			for turn := range entrants {
				if e := entrants[(round+turn)%len(entrants)]; ctx.Err() == nil {
					r.measure(ctx, e, e.plans[group], round)
				}
			}
		}
	}
	for _, e := range entrants {
		if err := e.stop(); err != nil && e.startErr == nil {
			r.failures = append(r.failures, fmt.Errorf("stopping %s: %w", e.name, err))
		}
	}
}

// entrants returns the systems that at least one selected row runs on.
func (r *runner) entrants() []*entrant {
	tree := sync.OnceValues(r.c.packTree)
	postgres := sync.OnceValues(r.c.preparePostgres)
	var list []*entrant
	for name := range strings.SplitSeq(r.c.systems, ",") {
		if slices.ContainsFunc(list, func(e *entrant) bool { return e.name == name }) {
			continue
		}
		m := &mounted{c: r.c, name: name, tree: tree, postgres: postgres}
		e := &entrant{name: name, subject: m}
		if name == systemRaft {
			e.subject = &bareRaft{c: r.c}
		}
		for _, g := range m.groups() {
			g = slices.DeleteFunc(g, func(row workload.Row) bool { return !e.supports(row) })
			e.plans = append(e.plans, planRows(g, func(row string) bool { return r.selected[row] }))
		}
		if len(slices.Concat(e.plans...)) > 0 {
			list = append(list, e)
		}
	}
	return list
}

func (r *runner) measure(ctx context.Context, e *entrant, plan workload.Group, round int) {
	if len(plan) == 0 || round > 0 && (e.startErr != nil || singleRound(plan)) {
		return
	}
	report := func(row workload.Row, value float64, used costs, err error) {
		if r.selected[row.Name] {
			r.record(row, e.name, value, used, err)
		}
	}
	if e.startErr != nil {
		for _, row := range plan {
			report(row, 0, costs{}, e.startErr)
		}
		return
	}
	if err := e.measure(ctx, plan, report); err != nil {
		r.failures = append(r.failures, fmt.Errorf("%s: %w", e.name, err))
	}
}

// record adds one round to a figure. One failed round fails the figure.
func (r *runner) record(row workload.Row, system string, value float64, used costs, err error) {
	f := r.results.figure(row.Name, system)
	outcome := row.Unit.Format(value) + describeCosts(used)
	switch {
	case err != nil:
		f, outcome = figure{Error: strings.ReplaceAll(err.Error(), r.c.dir+"/", "")}, "failed: "+err.Error()
	case f.Error == "":
		f.Rounds = append(f.Rounds, value)
		f.Median, f.Shrink = median(f.Rounds), r.c.shrink
		f.Seconds, f.CPUSeconds, f.Requests = used.seconds, used.cpu, used.requests
		f.PerOperation = used.perOperation()
	}
	fmt.Fprintf(os.Stderr, "%s %-10s %-6s %s\n", time.Now().Format(time.TimeOnly), row.Name, system, outcome)
	r.results.set(describeRow(row), system, f)
	if err := r.save(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		r.failures = append(r.failures, err)
	}
}

func (r *runner) save() error {
	if r.c.json == "" {
		return nil
	}
	return r.results.addTo(r.c.json)
}
