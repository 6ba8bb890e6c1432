package main

import (
	"slices"
	"strings"
	"testing"
)

func TestTurnsOfThisTree(t *testing.T) {
	t.Chdir("../../..")
	packages, err := findPackages(t.Context(), nil)
	must(t, err)
	runs, waits := map[testID]int{}, map[testID]int{}
	for seed := range uint64(turns) {
		chosen, waiting := takeTurn(packages, 1000+seed)
		for _, id := range waiting {
			waits[id]++
		}
		for _, p := range chosen {
			if hasNoStory := !p.hasShort && !slices.Contains(p.long, fixedStories[p.ImportPath]); p.isSuite() && hasNoStory {
				t.Errorf("%s has no short test, so fixedStories must name one of its long tests", p.ImportPath)
			}
			for _, test := range p.long {
				runs[testID{p.ImportPath, test}]++
			}
		}
	}
	for _, p := range packages {
		for _, test := range p.long {
			id, want := testID{p.ImportPath, test}, 1
			if id.pkg == "dfs/tests/release" || fixedStories[id.pkg] == test {
				want = turns
			}
			if runs[id] != want || waits[id] != turns-want {
				t.Errorf("in %d turns, %s runs %d times and waits %d times; want %d runs", turns, id, runs[id], waits[id], want)
			}
		}
	}
}

func TestReportNamesWhatWaited(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	r.waiting = []testID{{"p", "TestA"}, {"p", "TestB"}, {"q", "TestC"}}
	r.summarize(summaryOptions{})
	if text := out.String(); !strings.Contains(text, "ALL=1") || !strings.Contains(text, "p: TestA, TestB\n    q: TestC\n") {
		t.Errorf("the report is:\n%s", text)
	}
}
