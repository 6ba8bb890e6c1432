package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"dfs/cmd/dfs/cli/workload"
)

// describeCosts returns the costs for a progress line, with the most frequent requests first.
func describeCosts(c costs) string {
	var text strings.Builder
	fmt.Fprintf(&text, " in %.2f s", c.seconds)
	if each := c.perOperation(); each != (operationCost{}) {
		fmt.Fprintf(&text, "; each: %.3f ms CPU, %.1f switches", each.CPUMillis, each.ContextSwitches)
	}
	if len(c.cpu) > 0 {
		text.WriteString("; CPU s:")
	}
	for _, name := range slices.Sorted(maps.Keys(c.cpu)) {
		fmt.Fprintf(&text, " %s %.2f", name, c.cpu[name])
	}
	if len(c.requests) > 0 {
		text.WriteString("; requests:")
	}
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(c.requests[b], c.requests[a]), cmp.Compare(a, b)) }
	for _, op := range slices.SortedFunc(maps.Keys(c.requests), byCount) {
		fmt.Fprintf(&text, " %s %d", op, c.requests[op])
	}
	return text.String()
}

// print writes the medians of this run as a table. It returns an error if dfs failed a row or missed a target.
func (r *runner) print(entrants []*entrant) error {
	if len(r.results.Rows) == 0 {
		return nil
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	header := []string{"row"}
	for _, e := range entrants {
		header = append(header, e.name)
	}
	fmt.Fprintln(table, strings.Join(append(header, "dfs reaches", "target", "verdict"), "\t"))
	var bad []string
	for _, row := range r.results.Rows {
		cells := []string{row.Name}
		for _, e := range entrants {
			cells = append(cells, row.figureCell(e.name))
		}
		verdict := row.verdict(row.Target.system())
		if row.Systems[row.Target.system()].Error != "" {
			verdict = "failed"
		}
		if verdict == "failed" || verdict == "missed" {
			bad = append(bad, row.Name)
		}
		reached, goal := row.targetCells()
		fmt.Fprintln(table, strings.Join(append(cells, reached, goal, cmp.Or(verdict, "-")), "\t"))
	}
	fmt.Fprintln(table)
	if err := table.Flush(); err != nil || len(bad) == 0 {
		return err
	}
	return fmt.Errorf("%d of %d rows missed or failed: %s", len(bad), len(r.results.Rows), strings.Join(bad, ", "))
}

func (r rowResult) figureCell(system string) string {
	switch f := r.Systems[system]; {
	case f.Error != "":
		return "failed"
	case len(f.Rounds) > 0:
		return workload.Unit(r.Unit).Format(f.Median)
	}
	return "-"
}

// targetCells returns what dfs reaches and what it should reach, in the same terms.
func (r rowResult) targetCells() (reached, goal string) {
	if r.Target.Baseline == "" {
		return r.figureCell(systemDFS), fmt.Sprintf("at most %g %s", r.Target.Value, r.Unit)
	}
	reached = "-"
	if ratio, ok := r.ratio(r.Target.system(), r.Target.Baseline); ok {
		reached = fmt.Sprintf("%.2f %s", ratio, r.Target.Baseline)
	}
	return reached, fmt.Sprintf("%g %s", r.Target.Value, r.Target.Baseline)
}
