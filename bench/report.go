package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The plots, which are written beside the page.
const (
	targetsPlotFile = "performance-targets.svg"
	peersPlotFile   = "performance-peers.svg"
)

var peerNames = []string{systemMooseFS, systemGlusterFS}

var systemTitles = map[string]string{
	systemDFS: "dfs", systemTLS: "with TLS", systemDistant: "at 0.5 ms", systemBefore: "the last release",
	systemLoopback: "L", systemLocal: "E", systemRaft: "bare Raft", systemMooseFS: "MooseFS", systemGlusterFS: "GlusterFS",
}

// writeReport rewrites the marked parts of a Markdown page, and the plots, from a results file.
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
	page, speed := string(old), r.rowsOf(setSpeed)
	for _, part := range [][2]string{
		{"speed", r.caption() + "\n" + speedTable(speed) + "\n" + image("Speed against the baseline, and the target", targetsPlotFile)},
		{"other", otherTable(r.rowsOf(setSharing, setTools, setScale))},
		{"systems", image("Speed of dfs against each peer", peersPlotFile) + "\n" + systemsTable(r.rowsOf(setSpeed, setSharing)) + r.failures()},
	} {
		if page, err = replacePart(page, part[0], part[1]); err != nil {
			return fmt.Errorf("%s: %w", pagePath, err)
		}
	}
	dir := filepath.Dir(pagePath)
	return errors.Join(
		os.WriteFile(filepath.Join(dir, targetsPlotFile), targetsPlot(speed).svg(), 0o644),
		os.WriteFile(filepath.Join(dir, peersPlotFile), peersPlot(speed).svg(), 0o644),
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

func image(text, file string) string { return fmt.Sprintf("![%s](%s)\n", text, file) }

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
	if r.RoundTripMillis > 0 {
		text += fmt.Sprintf("In the column \"at 0.5 ms\", the measured round trip is %.2f ms.\n", r.RoundTripMillis)
	}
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
	for _, system := range slices.Concat([]string{systemDFS, systemTLS, systemDistant, systemLoopback, systemLocal, systemRaft}, peerNames) {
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

// column is one column of a Markdown table.
type column struct {
	title string
	cell  func(rowResult) string
}

func table(rows []rowResult, columns ...column) string {
	line := func(cell func(column) string) string {
		text := "|"
		for _, c := range columns {
			text += " " + cell(c) + " |"
		}
		return text + "\n"
	}
	text := line(func(c column) string { return c.title }) + line(func(column) string { return "---" })
	for _, row := range rows {
		text += line(func(c column) string { return c.cell(row) })
	}
	return text
}

var (
	nameColumn    = column{"row", func(r rowResult) string { return "`" + r.Name + "`" }}
	titleColumn   = column{"workload", func(r rowResult) string { return r.Title }}
	targetColumn  = column{"target", rowResult.targetText}
	verdictColumn = column{"result", rowResult.verdictText}
	peerColumn    = column{"against the best peer", rowResult.bestPeerText}
)

func figureColumn(system string) column {
	return column{systemTitles[system], func(r rowResult) string { return r.figureCell(system) }}
}

func speedTable(rows []rowResult) string {
	return table(rows, nameColumn, titleColumn, figureColumn(systemDFS), column{"ratio", rowResult.baselineText},
		targetColumn, verdictColumn, figureColumn(systemTLS), figureColumn(systemDistant), peerColumn)
}

func otherTable(rows []rowResult) string {
	reached := column{systemDFS, func(r rowResult) string {
		if text := r.baselineText(); text != "-" {
			return r.figureCell(systemDFS) + ", " + text
		}
		return r.figureCell(systemDFS)
	}}
	return table(rows, nameColumn, titleColumn, reached, targetColumn, verdictColumn,
		figureColumn(systemTLS), figureColumn(systemDistant), peerColumn)
}

func systemsTable(rows []rowResult) string {
	return table(rows, nameColumn, figureColumn(systemDFS), figureColumn(systemMooseFS), figureColumn(systemGlusterFS),
		figureColumn(systemLoopback), figureColumn(systemLocal), figureColumn(systemRaft))
}

// ratioText rounds down, so that a ratio below its target never looks equal to the target.
func ratioText(ratio float64, system string) string {
	if ratio >= 10 {
		return fmt.Sprintf("%.0f × %s", math.Floor(ratio), systemTitles[system])
	}
	return fmt.Sprintf("%.2f × %s", math.Floor(ratio*100+1e-9)/100, systemTitles[system])
}

func (r rowResult) baselineText() string {
	if ratio, ok := r.ratio(systemDFS, r.Target.Baseline); ok {
		return ratioText(ratio, r.Target.Baseline)
	}
	return "-"
}

func (r rowResult) targetText() string {
	if r.Target.Baseline == "" {
		return fmt.Sprintf("at most %g %s", r.Target.Value, r.Unit)
	}
	return fmt.Sprintf("%g × %s", r.Target.Value, systemTitles[r.Target.Baseline])
}

func (r rowResult) verdictText() string {
	_, againstPeer := r.bestPeer()
	switch verdict := r.verdict(systemDFS); {
	case r.Systems[systemDFS].Error != "":
		return "**failed**"
	case verdict == "":
		return "-"
	case verdict == "missed":
		return "**missed**"
	case againstPeer < 1:
		return "**missed**: trails a peer"
	}
	return "met"
}

// bestPeer returns the fastest peer and the speed of dfs against it, or "" and infinity if no peer has a figure.
func (r rowResult) bestPeer() (name string, ratio float64) {
	ratio = math.Inf(1)
	for _, peer := range peerNames {
		if against, ok := r.ratio(systemDFS, peer); ok && against < ratio {
			name, ratio = peer, against
		}
	}
	return name, ratio
}

func (r rowResult) bestPeerText() string {
	switch name, ratio := r.bestPeer(); {
	case name == "":
		return "-"
	case ratio < 1:
		return "**" + ratioText(ratio, name) + "**"
	default:
		return ratioText(ratio, name)
	}
}
