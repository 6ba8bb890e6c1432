package main

import (
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"
)

func TestGroupsNameTestsThatTakeTurns(t *testing.T) {
	packages, groups := thisTree(t)
	tests := testsThatTakeTurns(packages)
	for id := range groups {
		if !slices.Contains(tests, id) {
			t.Errorf("%s is no test that takes turns: rename or remove it in %s", id, groupsPath)
		}
	}
}

func TestGroupsAreDealtByTime(t *testing.T) {
	seconds := map[testID]int{{"p", "TestSlow"}: 30}
	for i := range 3 * (groupCount - 1) {
		seconds[testID{"p", "Test" + strconv.Itoa(i)}] = 10
	}
	dealt, _ := deal(seconds)
	groups, err := parseGroups(string(dealt.encode()))
	must(t, err)
	totals := make([]int, groupCount)
	for id := range seconds {
		totals[groups.groupOf(id)] += groups[id].seconds
	}
	if slices.Min(totals) != 30 || slices.Max(totals) != 30 {
		t.Errorf("the groups take %v seconds, want 30 each", totals)
	}
}

func TestBadGroupsAreRefused(t *testing.T) {
	beyondLast := "p TestA " + strconv.Itoa(groupCount) + " 5\n"
	for _, text := range []string{beyondLast, "p TestA -1 5\n", "p TestA 1\n", "p TestA 1 5\np TestA 2 5\n"} {
		if _, err := parseGroups(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestDealReadsTheTimesOfALongRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out", "times.json")
	passed := finishedTest{testID: testID{"p", "TestA"}, took: 2500 * time.Millisecond, passed: true}
	failed := finishedTest{testID: testID{"p", "TestB"}, took: time.Hour}
	must(t, keepTimes(path, []finishedTest{passed, failed}))
	seconds, err := readSeconds(t.Context(), []string{path})
	must(t, err)
	if want := (map[testID]int{passed.testID: 3}); !maps.Equal(seconds, want) {
		t.Errorf("read %v, want %v", seconds, want)
	}
	if _, err := readSeconds(t.Context(), []string{"groups.txt"}); err == nil {
		t.Error("a file without times is accepted")
	}
}
