package main

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/tests/support/tier"
)

// thisTree returns the packages of the source tree, and the committed groups.
func thisTree(t *testing.T) ([]testPackage, groupTable) {
	t.Chdir("../../..")
	packages, err := findPackages(t.Context(), nil)
	must(t, err)
	groups, err := parseGroups(committedGroups)
	must(t, err)
	return packages, groups
}

// countRuns works out from the jobs' command lines how often each test runs in full. The jobs for the race detector and
// for arm64 have -short. They count only for the tests that are left to the race detector.
func countRuns(packages []testPackage, stages []stage) map[testID]int {
	runs := map[testID]int{}
	for _, s := range stages {
		for _, j := range s.jobs {
			for _, p := range packages {
				if j.module == p.module && slices.Contains(j.packages, p.ImportPath) && !slices.Contains(j.flags, "-short") {
					for _, test := range selectedTests(j, p) {
						runs[testID{p.ImportPath, test}]++
					}
				}
				if slices.Contains(j.flags, "-race") && slices.ContainsFunc(j.packages, p.matchesTree) {
					for _, test := range selectedTests(j, p) {
						if p.runsWholeUnderRace(test) {
							runs[testID{p.ImportPath, test}]++
						}
					}
				}
			}
		}
	}
	return runs
}

// matchesTree reports whether a pattern such as ./wal/... has the package.
func (p testPackage) matchesTree(pattern string) bool {
	tree, isTree := strings.CutSuffix(pattern, "/...")
	return isTree && p.isInTree(path.Join("dfs", tree))
}

func TestATestThatShortChangesRunsWithoutTheRaceDetectorToo(t *testing.T) {
	for source, want := range map[string][]string{
		"func TestB(t *T) {}":                        nil,
		"func TestB(t *T) { tier.Slow(t) }":          {"TestB"},
		"func help(t *T) { tier.Slow(t) }":           {"TestA"},
		"func TestB(t *T) { if testing.Short() {} }": {"TestA", "TestB"},
	} {
		file := filepath.Join(t.TempDir(), "a_test.go")
		must(t, os.WriteFile(file, []byte("package a\nfunc TestA(t *T) {}\n"+source), 0o644))
		p := testPackage{ImportPath: onlyUnderRace[0]}
		must(t, p.readTests(file))
		if got := p.remainingShortTests(); !slices.Equal(got, want) {
			t.Errorf("with %s, these run outside the race stage: %q, want %q", source, got, want)
		}
	}
}

func selectedTests(j job, p testPackage) []string {
	tests := slices.Clone(p.short)
	if !slices.Contains(j.env, inTier(tier.ShortRun)) {
		tests = append(tests, p.long...)
	}
	for _, flag := range j.flags {
		if pattern, found := strings.CutPrefix(flag, "-run="); found {
			selects := regexp.MustCompile(pattern).MatchString
			tests = slices.DeleteFunc(tests, func(test string) bool { return !selects(test) })
		}
	}
	return tests
}

func TestCIRunsEachShortTestOnceInEveryTurn(t *testing.T) {
	packages, groups := thisTree(t)
	if !strings.HasSuffix(read(t, ".ci/run"), "\nmake test\nmake test-long\n") {
		t.Fatal(".ci/run has other commands than this test assumes")
	}
	inCore := countRuns(packages, modes["core"].plan(packages, true))
	for turn := range groupCount {
		chosen, _ := takeTurn(packages, groups, turn)
		inLong := countRuns(packages, modes["long"].plan(chosen, true))
		for _, p := range packages {
			for _, test := range p.short {
				if id := (testID{p.ImportPath, test}); inCore[id]+inLong[id] != 1 {
					t.Fatalf("turn %d: %s runs %d times in make test, and %d times in make test-long", turn, id, inCore[id], inLong[id])
				}
			}
		}
	}
	for _, story := range coreStories {
		if inCore[story] != 1 {
			t.Errorf("make test lacks %s", story)
		}
	}
}

func TestShortTestsKeepTheirSeedInTheLongRun(t *testing.T) {
	packages := []testPackage{{ImportPath: suitePrefix + "sim", module: rootModule, short: []string{"TestA"}}}
	env := planLong(packages, true)[0].jobs[0].env
	if want := []string{"DFS_TIER=short", "DFS_SEED="}; !slices.Equal(env, want) {
		t.Errorf("the environment is %q, want %q", env, want)
	}
}

func TestEntryWithoutATestIsRefused(t *testing.T) {
	packages, _ := thisTree(t)
	for table, tree := range map[string]string{
		"coreTrees": "dfs/wal", "coreStories": suitePrefix + "crash", "fixedStories": suitePrefix + "year",
	} {
		others := slices.DeleteFunc(slices.Clone(packages), func(p testPackage) bool { return p.isInTree(tree) })
		if err := checkTables(others); err == nil || !strings.Contains(err.Error(), table) {
			t.Errorf("without %s: %v, want an error about %s", tree, err, table)
		}
	}
}

func TestReportSaysWhatLiesOutsideTheCore(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	r.outsideCore = describeOutsideCore([]testPackage{
		{ImportPath: "dfs/fs/layout", short: []string{"TestQuick", "TestSlow"}, slow: []string{"TestSlow"}},
		{ImportPath: "dfs/fsx", short: []string{"TestA", "TestB"}, long: []string{"TestC", "TestD"}},
	})
	r.summarize(summaryOptions{})
	if !regexp.MustCompile(` 3 short tests.*make test ALL=1\n +2 long tests.*make test-long`).MatchString(out.String()) {
		t.Errorf("the report is:\n%s", out.String())
	}
}
