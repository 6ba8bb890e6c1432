package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
)

// turn picks the group of long tests that make test-long runs, and the seed. Raise it by one when you begin a piece of
// work. Never raise it after a failed run: the next run must repeat the same tests with the same seed.
const turn = 14

// groupCount is the number of groups into which the long tests are dealt. When the long run outgrows its budget, raise
// the number and deal anew.
const groupCount = 12

// releaseSuite checks the compatibility promises, so all its tests run in every turn.
const releaseSuite = suitePrefix + "release"

// fixedStories names the tests that a suite runs in every turn. The other suites have a short test as their story.
var fixedStories = map[string][]string{
	suitePrefix + "browser":    {"TestAFamilysEvening", "TestAPhotoIsSentByALink"},
	suitePrefix + "console":    {"TestInBrowser"},
	suitePrefix + "diagnose":   {"TestDoctorAndDebug"},
	suitePrefix + "encryption": {"TestFromOneBoxToThree", "TestABoxSurvivesItsSSD"},
	suitePrefix + "hostile":    {"TestDeadAndSharing"},
	suitePrefix + "monitoring": {"TestLostPoolDiskIsSeenEverywhere"},
	suitePrefix + "partition":  {"TestWeather"},
	suitePrefix + "recipes":    {"TestRecipes"},
	suitePrefix + "service":    {"TestEnableRepeatAndDisable"},
	suitePrefix + "setup":      {"TestFromSpareDisksToProtectedFiles"},
	suitePrefix + "year":       {"TestYear"},
}

// seedOfTurn scatters the seeds. A test may use consecutive seeds, or choose a case by a seed's remainder, so the turn
// itself would repeat much of that test's last run.
func seedOfTurn(turn int) uint64 { return rand.NewPCG(uint64(turn), 0).Uint64() % 1e9 }

// takesTurns reports whether a long test of the package belongs to a group. The others run in every turn.
func (p testPackage) takesTurns(test string) bool {
	return p.ImportPath != releaseSuite && !slices.Contains(fixedStories[p.ImportPath], test)
}

func testsThatTakeTurns(packages []testPackage) (tests []testID) {
	for _, p := range packages {
		for _, test := range p.long {
			if p.takesTurns(test) {
				tests = append(tests, testID{p.ImportPath, test})
			}
		}
	}
	return tests
}

// takeTurn returns the packages with only the long tests that run in this turn, and the tests that wait.
func takeTurn(packages []testPackage, groups groupTable, turn int) (chosen []testPackage, waiting []testID) {
	isDue := func(id testID) bool { return groups.groupOf(id) == turn%groupCount }
	waiting = slices.DeleteFunc(testsThatTakeTurns(packages), isDue)
	for _, p := range packages {
		waits := func(test string) bool { return slices.Contains(waiting, testID{p.ImportPath, test}) }
		p.long = slices.DeleteFunc(slices.Clone(p.long), waits)
		for _, test := range p.long {
			p.turnSeconds += groups[testID{p.ImportPath, test}].seconds
		}
		chosen = append(chosen, p)
	}
	return chosen, waiting
}

// onlyGroup narrows the long run to the tests of one group. An empty text leaves the mode as it is.
func (m mode) onlyGroup(text string) (mode, error) {
	if text == "" {
		return m, nil
	}
	if !m.takesTurns {
		return m, errors.New("GROUP is only for make test-long, and does not go with ALL=1")
	}
	group, err := strconv.Atoi(text)
	if err != nil || group < 0 || group >= groupCount {
		return m, fmt.Errorf("GROUP=%s: the groups are 0 to %d", text, groupCount-1)
	}
	groups, err := parseGroups(committedGroups)
	if err != nil {
		return m, err
	}
	m.takesTurns = false
	m.plan = func(packages []testPackage, _ bool) []stage { return planGroup(packages, groups, group) }
	return m, nil
}

// planGroup runs the long tests of one group, without those that run in every turn.
func planGroup(packages []testPackage, groups groupTable, group int) []stage {
	chosen, _ := takeTurn(packages, groups, group)
	for i, p := range chosen {
		chosen[i].long = slices.DeleteFunc(p.long, func(test string) bool { return !p.takesTurns(test) })
	}
	return planLong(chosen, false)
}
