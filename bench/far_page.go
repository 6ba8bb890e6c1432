package main

import (
	"fmt"
	"os"
	"time"
)

// farPageRows are the rows of the table in performance.md, in its order.
var farPageRows = []struct {
	name, title string
	isRate      bool
}{
	{name: "farunpack", title: "unpack the sources"},
	{name: "farls", title: "`ls -lR` of them"},
	{name: "farlsother", title: "the same while their creator is still mounted"},
	{name: "fargrep", title: "`grep -r` in them"},
	{name: "fargit", title: "`git status`"},
	{name: "farrm", title: "`rm -rf`"},
	{name: "farold", title: "`ls -lR` of 41 folders that grew over years"},
	{name: "fardeep", title: "read a note eight folders deep"},
	{name: "farsave", title: "save a note with fsync"},
	{name: "farsqlite", title: "SQLite's first transaction"},
	{name: "farselect", title: "a repeated `SELECT`"},
	{name: "farfirst", title: "the first 64 KiB of the first photo"},
	{name: "farhead", title: "those of each further photo"},
	{name: "farphoto", title: "a whole photo of 1.6 MB"},
	{name: "farread", title: "read 32 MiB", isRate: true},
	{name: "farqueue", title: "the same behind a queue of 20 ms, the slowest of five", isRate: true},
	{name: "farwrite", title: "write 32 MiB with fsync", isRate: true},
	{name: "farread256", title: "read 256 MiB", isRate: true},
	{name: "farwrite256", title: "write 256 MiB with fsync", isRate: true},
	{name: "farmount", title: "mount"},
	{name: "farmountls", title: "mount, and `ls` of the root"},
	{name: "farnear", title: "a near mount's create, in a folder that the far one fills"},
	{name: "farnear", title: "the far mount meanwhile", isRate: true},
}

// writePage replaces the page's whole table, so that it keeps no figure of another run.
func (r farReport) writePage() error {
	rows := r.pageRows()
	if rows == "" {
		return fmt.Errorf("%s is unchanged, because dfs has run none of its rows at %v", r.page, judgedRoundTrip)
	}
	old, err := os.ReadFile(r.page)
	if err != nil {
		return err
	}
	const head = "| workload | dfs | MooseFS | sshfs |\n| --- | ---: | ---: | ---: |\n"
	page, err := replacePart(string(old), "far", head+rows)
	if err != nil {
		return fmt.Errorf("%s: %w", r.page, err)
	}
	return os.WriteFile(r.page, []byte(page), 0o644)
}

func (r farReport) pageRows() (text string) {
	for _, row := range farPageRows {
		if _, ran := r.samples[farCell{row.name, systemDFS, judgedRoundTrip}]; !ran {
			continue
		}
		text += fmt.Sprintf("| `%s`: %s |", row.name, row.title)
		for _, system := range []string{systemDFS, systemMooseFS, systemSSHFS} {
			text += " " + r.samples[farCell{row.name, system, judgedRoundTrip}].pageCell(row.isRate) + " |"
		}
		text += "\n"
	}
	return text
}

func (s farSample) pageCell(isRate bool) string {
	switch {
	case s.took == 0:
		return "-"
	case isRate && s.fileBytes > 0:
		return s.rateCell()
	case isRate:
		return fmt.Sprintf("%.0f files/s", s.farPerSecond)
	case s.completeness == extrapolated:
		return fmt.Sprintf("≈ %.0f s", s.took.Seconds())
	case s.completeness == lowerBound:
		return fmt.Sprintf("over %.0f s", s.took.Seconds())
	case s.took >= time.Second:
		return fmt.Sprintf("%.1f s", s.took.Seconds())
	}
	return s.timeCell()
}
