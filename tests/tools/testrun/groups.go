package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
)

const (
	groupsPath   = "tests/tools/testrun/groups.txt"
	groupsHeader = "# Package, long test, group, seconds. Written by: go tool testrun deal FILE...\n"
	groupsLine   = "%s %s %d %d\n"
)

//go:embed groups.txt
var committedGroups string

// groupTable has the measured tests that take turns. It stores each one's group, so that no test moves when another one
// is added, removed or renamed.
type groupTable map[testID]groupEntry

type groupEntry struct{ group, seconds int }

// groupOf returns a test's group. Until the test has been measured, its name decides.
func (g groupTable) groupOf(id testID) int {
	if entry, measured := g[id]; measured {
		return entry.group
	}
	return int(crc32.ChecksumIEEE([]byte(id.String())) % groupCount)
}

func parseGroups(text string) (groupTable, error) {
	table := groupTable{}
	for line := range strings.Lines(strings.TrimPrefix(text, groupsHeader)) {
		var id testID
		var entry groupEntry
		if _, err := fmt.Sscanf(line, groupsLine, &id.pkg, &id.test, &entry.group, &entry.seconds); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", groupsPath, line, err)
		}
		if entry.group < 0 || entry.group >= groupCount {
			return nil, fmt.Errorf("%s: %q: the groups are 0 to %d", groupsPath, line, groupCount-1)
		}
		if _, listed := table[id]; listed {
			return nil, fmt.Errorf("%s has %s twice", groupsPath, id)
		}
		table[id] = entry
	}
	return table, nil
}

func (g groupTable) encode() []byte {
	text := []byte(groupsHeader)
	for _, id := range slices.SortedFunc(maps.Keys(g), byName) {
		text = fmt.Appendf(text, groupsLine, id.pkg, id.test, g[id].group, g[id].seconds)
	}
	return text
}

func byName(a, b testID) int { return strings.Compare(a.String(), b.String()) }

// deal gives each test, from the slowest on, to the group with the least time so far. It also returns each group's seconds.
func deal(seconds map[testID]int) (table groupTable, totals []int) {
	table = groupTable{}
	totals = make([]int, groupCount)
	bySeconds := func(a, b testID) int { return cmp.Or(seconds[b]-seconds[a], byName(a, b)) }
	for _, id := range slices.SortedFunc(maps.Keys(seconds), bySeconds) {
		group := slices.Index(totals, slices.Min(totals))
		table[id] = groupEntry{group: group, seconds: seconds[id]}
		totals[group] += seconds[id]
	}
	return table, totals
}

// readSeconds returns the times of the tests that have passed in these outputs of go test -json.
func readSeconds(ctx context.Context, files []string) (map[testID]int, error) {
	events := newReport(io.Discard)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if _, err := events.read(ctx, bytes.NewReader(text)); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	seconds := map[testID]int{}
	for _, test := range events.finished {
		if test.passed {
			seconds[test.testID] = int(math.Ceil(test.took.Seconds()))
		}
	}
	if len(seconds) == 0 {
		return nil, fmt.Errorf("no test has passed in the files %q: name the output of go test -json", files)
	}
	return seconds, nil
}

// rewriteGroups deals all groups anew, by the times in these files. A test that has not passed there keeps its last time.
func rewriteGroups(ctx context.Context, files []string) error {
	measured, err := readSeconds(ctx, files)
	if err != nil {
		return err
	}
	old, err := parseGroups(committedGroups)
	if err != nil {
		return err
	}
	packages, err := findPackages(ctx, nil)
	if err != nil {
		return err
	}
	tests := testsThatTakeTurns(packages)
	seconds := map[testID]int{}
	for _, id := range tests {
		if latest := cmp.Or(measured[id], old[id].seconds); latest > 0 {
			seconds[id] = latest
		}
	}
	table, totals := deal(seconds)
	fmt.Printf("%d of %d tests have a time; the groups take %v seconds\n", len(table), len(tests), totals)
	return os.WriteFile(groupsPath, table.encode(), 0o644)
}
