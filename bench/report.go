package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// peersPlotFile is written beside the page.
const peersPlotFile = "performance-peers.svg"

// reportedSystems are the page's columns: one box and its peer, three nodes and their peers, and the bare disk.
var reportedSystems = []string{systemBox, systemMergerFS, systemPool, systemMooseFS, systemGlusterFS, systemLocal}

var systemTitles = map[string]string{
	systemBox: "dfs, 1 box", systemMergerFS: "mergerfs", systemPool: "dfs, 3 nodes",
	systemMooseFS: "MooseFS", systemGlusterFS: "GlusterFS", systemLocal: "ext4",
}

// writeReport rewrites the marked parts of a Markdown page, and the plot, from a results file.
// The page is for users, so targets appear only in the output of a run.
func writeReport(resultsPath, pagePath string) error {
	if resultsPath == "" {
		return errors.New("-report needs the results: name their file with -json")
	}
	r, err := readResults(resultsPath)
	if err != nil {
		return err
	}
	if len(r.Rows) == 0 {
		return fmt.Errorf("there are no results in %s; measure some with -json first", resultsPath)
	}
	old, err := os.ReadFile(pagePath)
	if err != nil {
		return err
	}
	page := string(old)
	plot := fmt.Sprintf("![Speed of three nodes against MooseFS and GlusterFS](%s)\n", peersPlotFile)
	for _, part := range [][2]string{
		{"speed", plot + r.speedTables() + r.failures()},
		{"machine", r.caption()},
	} {
		if page, err = replacePart(page, part[0], part[1]); err != nil {
			return fmt.Errorf("%s: %w", pagePath, err)
		}
	}
	dir := filepath.Dir(pagePath)
	if page, err = reportBoxes(page, dir); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, peersPlotFile), peersPlot(r.rowsOf(setSpeed, setDatabases)).svg(), 0o644),
		os.WriteFile(pagePath, []byte(page), 0o644))
}

func replacePart(page, name, text string) (string, error) {
	begin, end := "<!-- begin generated: "+name+" -->\n", "<!-- end generated: "+name+" -->"
	before, rest, _ := strings.Cut(page, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("the lines %q and %q are missing", strings.TrimSpace(begin), end)
	}
	return before + begin + "\n" + text + "\n" + end + after, nil
}

// speedParts are the tables for one machine. Each can be measured again alone.
var speedParts = []struct {
	heading, rows string
	systems       []string
}{
	{"Large files and synced writes", "write read randread randrw sync sync16", reportedSystems},
	{"Databases", "sqlite sqlitewal pgbench1 pgbench8", reportedSystems},
	{"Small files", "create create8 createsync stat list listmixed readsmall readwarm rename unpack grep gitadd gitstatus rm",
		reportedSystems},
	{"Beside another mount", "follow uploadls listother", []string{systemPool, systemMooseFS, systemGlusterFS}},
}

func (r results) speedTables() (text string) {
	for _, part := range speedParts {
		var rows []rowResult
		for name := range strings.FieldsSeq(part.rows) {
			if i := r.index(name); i >= 0 {
				rows = append(rows, r.Rows[i])
			}
		}
		text += "\n### " + part.heading + "\n\n" + table(rows, part.systems...)
	}
	return text
}

// rowsOf returns the measured rows of some sets, in the order of rowSpecs.
func (r results) rowsOf(sets ...string) (rows []rowResult) {
	for _, spec := range rowSpecs {
		if i := r.index(spec.name); i >= 0 && slices.Contains(sets, spec.set) {
			rows = append(rows, r.Rows[i])
		}
	}
	return rows
}

func (r results) caption() string {
	text := fmt.Sprintf("On the machine of these figures, %s.\n", r.Machine)
	for _, row := range r.Rows {
		for _, f := range row.Systems {
			if f.Shrink > 1 {
				return text + "**Some figures come from a trial at a reduced size.**\n"
			}
		}
	}
	return text
}

// failures lists the rows that failed, by system and error.
func (r results) failures() (text string) {
	for _, system := range reportedSystems {
		var messages []string
		rows := map[string][]string{}
		for _, row := range r.Rows {
			message, _, _ := strings.Cut(row.Systems[system].Error, "\n")
			if message != "" && rows[message] == nil {
				messages = append(messages, message)
			}
			rows[message] = append(rows[message], "`"+row.Name+"`")
		}
		for _, message := range messages {
			text += fmt.Sprintf("\n%s failed on `%s`: %s.\n", strings.Join(rows[message], ", "), system, message)
		}
	}
	return text
}

// table returns a Markdown table with one column for each system.
func table(rows []rowResult, systems ...string) string {
	line := func(label string, cell func(system string) string) string {
		var text strings.Builder
		text.WriteString("| " + label + " |")
		for _, system := range systems {
			text.WriteString(" " + cell(system) + " |")
		}
		return text.String() + "\n"
	}
	var text strings.Builder
	text.WriteString(line("workload", systemTitle))
	text.WriteString(line("---", func(string) string { return "---:" }))
	for _, row := range rows {
		text.WriteString(line("`"+row.Name+"`: "+row.Title, row.figureCell))
	}
	return text.String() + mixedRunsNote(rows, systems)
}

// mixedRunsNote returns a warning if a table's figures come from more than one run, and else "".
func mixedRunsNote(rows []rowResult, systems []string) string {
	runs := map[string]bool{}
	for _, row := range rows {
		for _, system := range systems {
			if f := row.Systems[system]; len(f.Rounds) > 0 {
				runs[f.Run] = true
			}
		}
	}
	if len(runs) <= 1 {
		return ""
	}
	return "\nThis table combines several runs, so compare its figures only roughly.\n"
}

// figureList returns a Markdown table with one line for each figure. It suits rows that were measured on different
// systems, where a table with a column for each system would be mostly empty.
func figureList(rows []rowResult, systems ...string) string {
	var text strings.Builder
	text.WriteString("| workload | cluster | result |\n| --- | --- | ---: |\n")
	for _, row := range rows {
		for _, system := range systems {
			if _, measured := row.Systems[system]; measured {
				fmt.Fprintf(&text, "| `%s`: %s | %s | %s |\n", row.Name, row.Title, systemTitle(system), row.figureCell(system))
			}
		}
	}
	return text.String() + mixedRunsNote(rows, systems)
}

func systemTitle(system string) string { return cmp.Or(systemTitles[system], layoutTitle(system)) }
