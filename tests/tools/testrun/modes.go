package main

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"dfs/tests/support/tier"
)

// mode is one way to run the tests.
type mode struct {
	target      string        // of make
	budget      time.Duration // on 2 cores, after make build; 0 means none
	usesMachine bool          // its tests start dfs, mount it, and use loop devices
	takesTurns  bool          // see takeTurn; if the user has chosen the packages, all their tests run
	isLong      bool          // its seed comes from the turn, and it keeps its tests' times
	isCore      bool          // its report says what lies outside the core
	// plan returns the stages, which run one after the other. wholeTree is false if the user has chosen the packages.
	plan func(packages []testPackage, wholeTree bool) []stage
}

var modes = map[string]mode{
	"check": {target: "check", plan: planCheck},
	"core":  {target: "test", budget: 6 * time.Minute, usesMachine: true, isCore: true, plan: planCore},
	"short": {target: "test", budget: 15 * time.Minute, usesMachine: true, plan: planShort},
	"long":  {target: "test-long", budget: 39 * time.Minute, usesMachine: true, takesTurns: true, isLong: true, plan: planLong},
	"all":   {target: "test-long", usesMachine: true, isLong: true, plan: planLong},
	"race":  {target: "race", plan: planRace},
	"arm64": {target: "test-arm64", plan: planArm64},
}

// A stage is a list of jobs, which start in their order.
type stage struct {
	title  string
	jobs   []job
	atOnce int // the number of jobs that run side by side; 0 means packagesAtOnce
}

// job is one go test command.
type job struct {
	module   string // its directory
	packages []string
	flags    []string
	env      []string
}

// The numbers of packages that run at once on 2 cores.
const (
	packagesAtOnce      = 3 // with more, the long tests would miss their leases
	shortPackagesAtOnce = 4 // short tests hold on a busy machine, and much of their time is waiting
)

// uncached returns the flags of a run that must really happen. make lint has go vet.
func uncached(atOnce int) []string {
	return []string{"-count=1", "-vet=off", "-timeout=30m", fmt.Sprint("-p=", atOnce)}
}

func inTier(name string) string { return tier.Variable + "=" + name }

// planCheck passes only flags with which go test uses its cache.
func planCheck(packages []testPackage, _ bool) []stage {
	env := []string{inTier(tier.ShortRun)}
	units := importPaths(packages, rootModule, func(p testPackage) bool { return p.hasShort() && !p.isSuite() })
	api := []string{only("TestGoAPI")}
	return []stage{
		{title: "the quick unit tests", jobs: []job{{module: rootModule, packages: units, flags: []string{"-short"}, env: env}}},
		{title: "the documented API", jobs: []job{{module: rootModule, packages: []string{"./tests/release"}, flags: api, env: env}}},
	}
}

func planShort(packages []testPackage, _ bool) (stages []stage) {
	for _, module := range modules {
		paths := importPaths(slowestFirst(packages), module, testPackage.hasShort)
		if len(paths) > 0 {
			all := job{module: module, packages: paths, flags: uncached(shortPackagesAtOnce), env: []string{inTier(tier.ShortRun)}}
			stages = append(stages, stage{title: "the short tests of " + path.Join("dfs", module), jobs: []job{all}})
		}
	}
	return stages
}

func planCore(packages []testPackage, _ bool) []stage {
	return []stage{shortStage("the core tests", packages, testPackage.coreTests)}
}

// packagesPerJob is the number of quick packages that share a go command, whose start costs more than most of their tests.
const packagesPerJob = 6

// shortStage runs the short tests that pick returns for each package. The quick packages come last, and fill the cores
// while the slow ones end.
func shortStage(title string, packages []testPackage, pick func(testPackage) []string) stage {
	s := stage{title: title, atOnce: shortPackagesAtOnce}
	var quick []string
	for _, p := range slowestFirst(packages) {
		tests := pick(p)
		if len(tests) == 0 {
			continue
		}
		isQuick := !p.isSuite() && !slices.Contains(slowPackages, p.ImportPath)
		isWhole := len(tests) == len(p.short)
		if isQuick && isWhole && p.module == rootModule {
			quick = append(quick, p.ImportPath)
		} else {
			s.jobs = append(s.jobs, p.job(tier.ShortRun, tests...))
		}
	}
	for paths := range slices.Chunk(quick, packagesPerJob) {
		s.jobs = append(s.jobs, job{module: rootModule, packages: paths, flags: uncached(1), env: []string{inTier(tier.ShortRun)}})
	}
	return s
}

// planLong has one job for each package, because a test's name can be long in one package and short in another.
func planLong(packages []testPackage, wholeTree bool) []stage {
	long := stage{title: "the long tests"}
	for _, p := range slowestOfTurnFirst(packages) {
		if len(p.long) > 0 {
			long.jobs = append(long.jobs, p.job(tier.LongRun, p.long...))
		}
	}
	if !wholeTree {
		return []stage{long}
	}
	long.jobs = append(long.jobs, arm64Jobs(packages)...) // the last long tests leave processors idle
	short := shortStage("the short tests outside the core", packages, testPackage.remainingShortTests)
	for i := range short.jobs {
		short.jobs[i].env = append(short.jobs[i].env, tier.SeedVariable+"=") // their seeds are fixed
	}
	return slices.Concat([]stage{short}, planRace(packages, wholeTree), []stage{long})
}

// job returns the job that runs these top-level tests of the package.
func (p testPackage) job(tierName string, tests ...string) job {
	flags := append(uncached(packagesAtOnce), only(tests...))
	return job{module: p.module, packages: []string{p.ImportPath}, flags: flags, env: []string{inTier(tierName)}}
}

func only(tests ...string) string { return "-run=^(" + strings.Join(tests, "|") + ")$" }

// concurrent are the packages that also run under the race detector, the slowest first.
var concurrent = strings.Fields(`
	./blockstore/device/... ./blockstore/raftstore/... ./fs ./node/poolleader/... ./share/...
	./pool/poolrpc ./lockserver/... ./posixclient ./pool/disk ./node/storage/...
	./blockstore/blockrpc/... ./node/issuer/... ./fuse/... ./fs/filerpc/... ./fs/internal/... ./wal/...
	./internal/net/... ./internal/client/enrol/... ./internal/client/fileconn ./internal/auth/roster ./internal/auth/token
	./internal/base/fair ./fileserver/router ./backup/target
	./internal/vocab/feed ./internal/client/feedconn`)

func planRace([]testPackage, bool) []stage {
	// When a member's address changes, hashicorp/raft rewrites the peer while updateLastAppended reads its unchanged id.
	const libraryRace = "-skip=^(TestAllMembersMove|TestCopyAfterAllHaveMoved)$"
	flags := append(uncached(packagesAtOnce), "-race", "-gcflags=all=-dwarf=false", "-short", libraryRace)
	env := []string{inTier(tier.ShortRun), "CGO_ENABLED=1"}
	return []stage{{title: "the race detector", jobs: []job{{module: rootModule, packages: concurrent, flags: flags, env: env}}}}
}

// slowPackages take the most time. A run that started one of them last would end with an idle core.
var slowPackages = []string{
	"dfs/tests/year", "dfs/tests/partition", "dfs/tests/pool", "dfs/tests/release", "dfs/tests/command", "dfs/tests/space",
	"dfs/tests/replace", "dfs/tests/rot", "dfs/tests/coherence", "dfs/tests/sim", "dfs/tests/thin", "dfs/tests/shares",
	"dfs/tests/repository", "dfs/tests/hostile", "dfs/fs", "dfs/blockstore/raftstore", "dfs/posixclient",
	"dfs/share/davd", "dfs/node/poolleader", "dfs/blockstore/device", "dfs/backup/repo",
	"dfs/tests/tools/tidy", "dfs/lockserver", "dfs/share", "dfs/node/storage", "dfs/pool/disk",
	"dfs/pool/poolrpc",
}

// slowestFirst orders the packages: slowPackages, the other suites, and then the other unit tests.
func slowestFirst(packages []testPackage) []testPackage {
	rank := func(p testPackage) int {
		if i := slices.Index(slowPackages, p.ImportPath); i >= 0 {
			return i
		}
		if p.isSuite() {
			return len(slowPackages)
		}
		return len(slowPackages) + 1
	}
	return slices.SortedStableFunc(slices.Values(packages), func(a, b testPackage) int { return rank(a) - rank(b) })
}

// slowestOfTurnFirst begins with the suites that are slow in every turn. The others follow by their time in this turn.
func slowestOfTurnFirst(packages []testPackage) []testPackage {
	const storySeconds = 60 // a guess, because groups.txt has only the tests that take turns
	seconds := func(p testPackage) int {
		switch {
		case p.ImportPath == releaseSuite || p.ImportPath == suitePrefix+"year":
			return math.MaxInt
		case len(fixedStories[p.ImportPath]) > 0:
			return p.turnSeconds + storySeconds
		}
		return p.turnSeconds
	}
	ordered := slowestFirst(packages)
	slices.SortStableFunc(ordered, func(a, b testPackage) int { return cmp.Compare(seconds(b), seconds(a)) })
	return ordered
}

func importPaths(packages []testPackage, module string, wanted func(testPackage) bool) (paths []string) {
	for _, p := range packages {
		if p.module == module && wanted(p) {
			paths = append(paths, p.ImportPath)
		}
	}
	return paths
}
