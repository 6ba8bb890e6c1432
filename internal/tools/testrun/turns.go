package main

import "slices"

// turns is the number of groups into which the long tests are dealt. A commit runs one group, so that the long run
// stays within its budget. Raise the number when the run outgrows that budget.
const turns = 8

// releaseSuite checks the compatibility promises, so all its tests run at every commit.
const releaseSuite = suitePrefix + "release"

// fixedStories names the test that a suite runs at every commit. The other suites have their story in the short run.
var fixedStories = map[string]string{
	suitePrefix + "browser":    "TestAFamilysEvening",
	suitePrefix + "console":    "TestInBrowser",
	suitePrefix + "diagnose":   "TestDoctorAndDebug",
	suitePrefix + "hostile":    "TestDeadAndSharing",
	suitePrefix + "monitoring": "TestLostPoolDiskIsSeenEverywhere",
	suitePrefix + "partition":  "TestWeather",
	suitePrefix + "recipes":    "TestRecipes",
	suitePrefix + "service":    "TestEnableRepeatAndDisable",
	suitePrefix + "year":       "TestYear",
}

// takeTurn returns the packages with only the long tests that run with this seed, and the tests that wait.
func takeTurn(packages []testPackage, seed uint64) (chosen []testPackage, waiting []testID) {
	dealt := uint64(0)
	for _, p := range packages {
		p.long = slices.DeleteFunc(slices.Clone(p.long), func(test string) bool {
			if p.ImportPath == releaseSuite || fixedStories[p.ImportPath] == test {
				return false
			}
			dealt++
			waits := dealt%turns != seed%turns
			if waits {
				waiting = append(waiting, testID{p.ImportPath, test})
			}
			return waits
		})
		chosen = append(chosen, p)
	}
	return chosen, waiting
}
