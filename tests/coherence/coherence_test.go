package coherence

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestMounts runs every test of live sharing. Of those with many cases or rounds it runs a quarter, unless a soak or
// -short sets the amounts.
func TestMounts(t *testing.T) {
	w := startSharing(t, usualShare(), steadyLease()...)
	w.run(t, "locks", 0.02, 3*time.Minute, testLocks)
	w.run(t, "handover", 0.02, 3*time.Minute, testHandOver)
	w.run(t, "unlinked", 0.04, 3*time.Minute, testUnlinked)
	w.run(t, "sticky", 0.01, 3*time.Minute, testSticky)
	w.run(t, "setuid", 0.01, 3*time.Minute, testSetUserID)
	w.run(t, "disowned", 0.005, 3*time.Minute, testDisowned)
	w.run(t, "efault", 0.005, 3*time.Minute, testUnreadableMemory)
	w.run(t, "mappedend", 0.005, 3*time.Minute, testMappedEnd)
	w.run(t, "mappedappend", 0.005, 3*time.Minute, testAppendBesideMapping)
	w.runSizes(t)
	w.run(t, "tmpfs", 0.01, 3*time.Minute, testMountBelow)
	w.run(t, "signals", 0.01, 3*time.Minute, testSignals)
	w.runDivided(t)
	w.finish()
}

func usualShare() portion {
	if soak.Time() > 0 || testing.Short() || os.Getenv("DFS_COHERENCE_WHOLE") != "" {
		return whole
	}
	return firstQuarter
}

// TestMountsFurther runs the cases and rounds that TestMounts leaves.
func TestMountsFurther(t *testing.T) {
	tier.Long(t)
	w := startSharing(t, otherQuarters)
	w.runDivided(t)
	w.finish()
}

// startSharing starts a cluster with four mounts, which get these flags.
func startSharing(t *testing.T, share portion, flags ...string) *world {
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Nodes: nodeCount(), Args: []string{"--allow-ids", "all"}})
	c.WaitReady()
	w := &world{cluster: c, share: share}
	for range 4 {
		m := c.Mount(flags...)
		w.mounts = append(w.mounts, m)
		w.dirs = append(w.dirs, m.Dir)
	}
	return w
}

// runSizes runs the tests of what the kernel does by its own size and link count of a file.
func (w *world) runSizes(t *testing.T) {
	w.run(t, "size-calls", 0.005, 3*time.Minute, testCallsAfterGrowth)
	w.run(t, "size-stores", 0.01, 3*time.Minute, testStoresBesideAppends)
	w.run(t, "size-gaps", 0.01, 3*time.Minute, testWritesBeyondTheEnd)
	w.run(t, "size-reads", 0.01, 3*time.Minute, testReadsBesideAppends)
	w.run(t, "size-starved", 0.01, 3*time.Minute, testStarvedChmod)
	w.run(t, "links", 0.005, 3*time.Minute, testLinkBesideStat)
}

// runDivided runs the world's share of the tests that have many cases or rounds.
func (w *world) runDivided(t *testing.T) {
	w.run(t, "matrix", 0.1, 3*time.Minute, w.testMatrix)
	w.run(t, "racing", 0.1, 3*time.Minute, w.testRacingMatrix)
	w.run(t, "pingpong", 0.04, 3*time.Minute, w.testPingPong)
	w.run(t, "append", 0.08, 3*time.Minute, w.testAppend)
	w.run(t, "names", 0.08, 3*time.Minute, w.testNames)
	w.run(t, "sendfile", 0.02, 3*time.Minute, w.testSendfileAfterStat)
	w.run(t, "hammer", 0.1, 3*time.Minute, w.testHammer)
	w.run(t, "crossed", 0.1, 3*time.Minute, w.testCrossed)
	runs := fsxRuns{changing: w.share.of(1000 / shorter()), staying: w.share.of(19_000 / shorter()), part: 0.15}.asked()
	w.run(t, "fsx", runs.part, runs.limit(), runs.test)
	thin := w.cluster.Mount("-o", "via,shared-mmap")
	w.mounts = append(w.mounts, thin)
	beside := &world{share: w.share, mounts: w.mounts, dirs: []string{w.dirs[0], thin.Dir}}
	beside.run(t, "thin", 0.15, 3*time.Minute, beside.testThinMatrix)
	beside.run(t, "setattr", 0.005, 3*time.Minute, testSendfileAfterSetAttr)
	beside.run(t, "lockafterclose", 0.02, 3*time.Minute, beside.testLockAfterClose)
	w.run(t, "lockelsewhere", 0.01, 3*time.Minute, w.testLockElsewhereAfterClose)
	beside.run(t, "thinlockelsewhere", 0.01, 3*time.Minute, beside.testLockElsewhereAfterClose)
	beside.run(t, "asyncappend", 0.005, 3*time.Minute, testAsyncAppend)
}

func (w *world) finish() {
	for _, m := range w.mounts {
		m.Unmount()
	}
	w.cluster.Check()
}

// portion is the part of a test's cases or rounds that one tier runs.
type portion int

const (
	whole         portion = iota
	firstQuarter          // make test
	otherQuarters         // make test-long
)

// of returns the portion's part of n rounds.
func (p portion) of(n int) int {
	switch p {
	case firstQuarter:
		return n / 4
	case otherQuarters:
		return n - n/4
	}
	return n
}

// has reports whether case i belongs to the portion.
func (p portion) has(i int) bool { return p == whole || (i%4 == 0) == (p == firstQuarter) }

// world is the cluster that the tests of one run share.
type world struct {
	cluster *harness.Cluster
	share   portion
	mounts  []*harness.Mount
	dirs    []string
	steps   atomic.Int64 // counted by a test that tells how it gets on
}

// run runs one test in a new directory of the cluster; in a soak again and again, for a part of the time.
func (w *world) run(t *testing.T, name string, part float64, limit time.Duration, test func(t *testing.T, dirs []string)) {
	if t.Failed() && os.Getenv("DFS_COHERENCE_ALL") == "" {
		return
	}
	if soak.Time() > 0 {
		limit *= longer
	}
	t.Run(name, func(t *testing.T) {
		began, times := time.Now(), 0
		for range soak.Rounds(1, part) {
			times++
			if w.once(t, fmt.Sprint(name, times), limit, test); t.Failed() {
				break
			}
		}
		soak.Figures(t, "%s, %d times, took %v", name, times, time.Since(began).Round(time.Millisecond))
	})
}

// once ends everything if a test is neither done nor counts a step within limit: a process stuck in a system call on a mount could
// not be ended otherwise.
func (w *world) once(t *testing.T, name string, limit time.Duration, test func(t *testing.T, dirs []string)) {
	if err := os.Mkdir(filepath.Join(w.dirs[0], name), 0o777); err != nil {
		t.Fatal(err)
	}
	var dirs []string
	for _, d := range w.dirs {
		dirs = append(dirs, filepath.Join(d, name))
	}
	done := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if w.stalls(done, limit) {
			buf := make([]byte, 1<<20)
			t.Errorf("%s is not done after %v: the mounts are killed; goroutines:\n%s", name, limit, buf[:runtime.Stack(buf, true)])
			for _, m := range w.mounts {
				m.Kill()
			}
		}
	}()
	defer func() { close(done); <-stopped }()
	test(t, dirs)
}

// stalls waits for done, and reports whether a limit passed without it and without a step.
func (w *world) stalls(done <-chan struct{}, limit time.Duration) bool {
	for {
		before := w.steps.Load()
		select {
		case <-done:
			return false
		case <-time.After(limit):
			if w.steps.Load() == before {
				return true
			}
		}
	}
}

// longer is how many times as much a test does at once in a soak.
const longer = 5

// rounds is n, or more in a soak.
func rounds(n int) int {
	if soak.Time() > 0 {
		return longer * n
	}
	return max(1, n/shorter())
}

// shorter is the factor by which -short reduces the rounds and cases of a test, so that it can run under emulation.
func shorter() int {
	if testing.Short() {
		return 12
	}
	return 1
}

// nodeCount is the size of a cluster in which no node fails.
func nodeCount() int {
	if testing.Short() {
		return 1
	}
	return 3
}

// steadyLease returns the flags of a mount that must not lose its session. A busy or emulated machine can stall for
// longer than the default lease.
func steadyLease() []string {
	if soak.Time() > 0 {
		return nil
	}
	return []string{"--lease", "2m"}
}

// drawnSeed is tier.Seed for math/rand.
func drawnSeed(t *testing.T) int64 {
	t.Helper()
	return int64(tier.Seed(t))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
