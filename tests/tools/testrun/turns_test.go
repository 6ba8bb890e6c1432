package main

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"dfs/tests/support/tier"
)

func TestTurnsOfThisTree(t *testing.T) {
	packages, groups := thisTree(t)
	runs, waits := map[testID]int{}, map[testID]int{}
	for turn := range groupCount {
		chosen, waiting := takeTurn(packages, groups, 1000+turn)
		for _, id := range waiting {
			waits[id]++
		}
		for _, p := range chosen {
			if hasNoStory := !p.hasShort() && len(fixedStories[p.ImportPath]) == 0; p.isSuite() && hasNoStory {
				t.Errorf("%s has no short test, so fixedStories must name one of its long tests", p.ImportPath)
			}
		}
		for id, count := range countRuns(packages, planLong(chosen, true)) {
			runs[id] += count
		}
	}
	for _, p := range packages {
		for _, test := range p.long {
			id, want := testID{p.ImportPath, test}, 1
			if id.pkg == "dfs/tests/release" || slices.Contains(fixedStories[id.pkg], test) {
				want = groupCount
			}
			if runs[id] != want || waits[id] != groupCount-want {
				t.Errorf("in %d turns, %s runs %d times and waits %d times; want %d runs", groupCount, id, runs[id], waits[id], want)
			}
		}
	}
}

func TestTheGroupsRunEachWaitingTestOnce(t *testing.T) {
	packages, _ := thisTree(t)
	runs := map[testID]int{}
	for group := range groupCount {
		m, err := modes["long"].onlyGroup(strconv.Itoa(group))
		if err != nil {
			t.Fatal(err)
		}
		for id, count := range countRuns(packages, m.plan(packages, true)) {
			runs[id] += count
		}
	}
	want := map[testID]int{}
	for _, id := range testsThatTakeTurns(packages) {
		want[id] = 1
	}
	if !maps.Equal(runs, want) {
		t.Errorf("the groups run %d tests, or some twice; want each of %d once", len(runs), len(want))
	}
}

func TestBadGroups(t *testing.T) {
	for _, text := range []string{"-1", strconv.Itoa(groupCount), "users", "1 2"} {
		if _, err := modes["long"].onlyGroup(text); err == nil || !strings.Contains(err.Error(), "the groups are 0 to") {
			t.Errorf("GROUP=%s: %v", text, err)
		}
	}
	if _, err := modes["all"].onlyGroup("1"); err == nil {
		t.Error("GROUP is accepted beside ALL=1")
	}
}

func TestANewTestMovesNoOther(t *testing.T) {
	groups := groupTable{{"p", "TestMeasured"}: {group: 3, seconds: 10}}
	tests := []string{"TestNew", "TestMeasured", "TestUnmeasured"}
	for turn := range groupCount {
		_, before := takeTurn([]testPackage{{ImportPath: "p", long: tests[1:]}}, groups, turn)
		_, after := takeTurn([]testPackage{{ImportPath: "p", long: tests}}, groups, turn)
		after = slices.DeleteFunc(after, func(id testID) bool { return id.test == "TestNew" })
		if !slices.Equal(before, after) {
			t.Errorf("turn %d: %v wait without the new test, but %v with it", turn, before, after)
		}
	}
}

func TestSeedComesFromTheTurn(t *testing.T) {
	t.Setenv(tier.SeedVariable, "")
	if got, want := seedOfRun(), strconv.FormatUint(seedOfTurn(turn), 10); got != want {
		t.Errorf("the seed is %s, want %s", got, want)
	}
	remainders := map[uint64]bool{}
	for cycle := range 20 {
		remainders[seedOfTurn(cycle*groupCount)%4] = true
	}
	if len(remainders) != 4 {
		t.Errorf("a test that picks one of 4 cases by its seed gets only %v", remainders)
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
