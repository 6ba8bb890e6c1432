package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The core is the part of the short tests that make test runs. make test-long runs the others, in every turn.
var (
	// coreTrees are the layers and the pool. The core has their tests, and those of the packages below them, except the
	// tests that call tier.Slow.
	coreTrees = []string{
		"dfs/wal", "dfs/blockstore", "dfs/lockserver", "dfs/fs", "dfs/fuse", "dfs/posixclient", "dfs/pool",
	}
	// besideCore lie in those trees, but no read or write of a mount runs them.
	besideCore = []string{"dfs/fs/fsimage", "dfs/fuse/replay"}
	// coreStories are the core's tests with real processes.
	coreStories = []testID{
		{suitePrefix + "conformance", "TestPosixtest"},      // a mount
		{suitePrefix + "coherence", "TestMounts"},           // mounts that share files
		{suitePrefix + "command", "TestFiles"},              // dfs open, write and read
		{suitePrefix + "command", "TestShellsSeeEachOther"}, // the same from two clients
		{suitePrefix + "partition", "TestPartition"},
		{suitePrefix + "crash", "TestKillNodesUnderWriter"},
	}
)

func (p testPackage) isInTree(tree string) bool { return strings.HasPrefix(p.ImportPath+"/", tree+"/") }

func (p testPackage) isInCore(test string) bool {
	if slices.ContainsFunc(coreTrees, p.isInTree) && !slices.ContainsFunc(besideCore, p.isInTree) {
		return !slices.Contains(p.slow, test)
	}
	return slices.Contains(coreStories, testID{p.ImportPath, test})
}

func (p testPackage) coreTests() []string {
	return slices.DeleteFunc(slices.Clone(p.short), func(test string) bool { return !p.isInCore(test) })
}

func (p testPackage) otherShortTests() []string {
	return slices.DeleteFunc(slices.Clone(p.short), p.isInCore)
}

// onlyUnderRace are slow trees outside the core whose code is the same under the race detector. That stage of make
// test-long has their short tests already.
var onlyUnderRace = []string{
	"dfs/share", "dfs/node/poolleader", "dfs/node/storage", "dfs/node/issuer",
}

// runsWholeUnderRace reports whether the race stage leaves nothing of a short test to do.
func (p testPackage) runsWholeUnderRace(test string) bool {
	return slices.ContainsFunc(onlyUnderRace, p.isInTree) && !p.readsShortFlag && !slices.Contains(p.slow, test)
}

// remainingShortTests returns the short tests that neither the core nor the race stage runs in full.
func (p testPackage) remainingShortTests() []string {
	return slices.DeleteFunc(p.otherShortTests(), p.runsWholeUnderRace)
}

// checkTables refuses an entry that names no test of the whole tree. Otherwise a renamed test would silently leave its run.
func checkTables(packages []testPackage) error {
	for _, tree := range coreTrees {
		if !slices.ContainsFunc(packages, func(p testPackage) bool { return p.isInTree(tree) && len(p.short) > 0 }) {
			return fmt.Errorf("update coreTrees in tests/tools/testrun: %s has no short test", tree)
		}
	}
	byPath := map[string]testPackage{}
	for _, p := range packages {
		byPath[p.ImportPath] = p
	}
	for _, story := range coreStories {
		if !slices.Contains(byPath[story.pkg].short, story.test) {
			return fmt.Errorf("update coreStories in tests/tools/testrun: %s is no short test", story)
		}
	}
	for _, suite := range slices.Sorted(maps.Keys(fixedStories)) {
		for _, test := range fixedStories[suite] {
			if !slices.Contains(byPath[suite].long, test) {
				return fmt.Errorf("update fixedStories in tests/tools/testrun: %s %s is no long test", suite, test)
			}
		}
	}
	return nil
}

// describeOutsideCore returns the lines that say what make test has not run, and how to run it.
func describeOutsideCore(packages []testPackage) string {
	var short, long int
	for _, p := range packages {
		short += len(p.otherShortTests())
		long += len(p.long)
	}
	return fmt.Sprintf(`---- make test covers the layers, the pool, mounts, the file commands, a partition and a crash. It has left out:
    %d short tests (slow unit tests, simulations, backups, shares, administration, released data): make test ALL=1
    %d long tests, lint, the race detector and arm64: sudo make test-long ALL=1, which also runs those short tests
`, short, long)
}
