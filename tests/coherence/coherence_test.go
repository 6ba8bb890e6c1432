package coherence

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
)

// TestMounts shares one cluster and its four mounts among the tests of live sharing.
func TestMounts(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: nodeCount(), Args: []string{"--allow-ids", "all"}})
	c.WaitReady()
	var dirs []string
	var mounts []*harness.Mount
	for range 4 {
		m := c.Mount(steadyLease()...)
		mounts = append(mounts, m)
		dirs = append(dirs, m.Dir)
	}
	w := &world{mounts: mounts, dirs: dirs}
	w.run(t, "matrix", 0.1, 3*time.Minute, w.testMatrix)
	w.run(t, "racing", 0.1, 3*time.Minute, w.testRacingMatrix)
	w.run(t, "locks", 0.02, 3*time.Minute, testLocks)
	w.run(t, "pingpong", 0.04, 3*time.Minute, testPingPong)
	w.run(t, "handover", 0.02, 3*time.Minute, testHandOver)
	w.run(t, "append", 0.08, 3*time.Minute, testAppend)
	w.run(t, "unlinked", 0.04, 3*time.Minute, testUnlinked)
	w.run(t, "names", 0.08, 3*time.Minute, testNames)
	w.run(t, "sticky", 0.01, 3*time.Minute, testSticky)
	w.run(t, "setuid", 0.01, 3*time.Minute, testSetUserID)
	w.run(t, "disowned", 0.005, 3*time.Minute, testDisowned)
	w.run(t, "efault", 0.005, 3*time.Minute, testUnreadableMemory)
	w.run(t, "mappedend", 0.005, 3*time.Minute, testMappedEnd)
	w.run(t, "mappedappend", 0.005, 3*time.Minute, testAppendBesideMapping)
	w.run(t, "sendfile", 0.02, 3*time.Minute, testSendfileAfterStat)
	w.run(t, "hammer", 0.1, 3*time.Minute, testHammer)
	w.run(t, "crossed", 0.1, 3*time.Minute, testCrossed)
	runs := fsxRuns{changing: 1000 / shorter(), staying: 19_000 / shorter(), part: 0.15}.asked()
	w.run(t, "fsx", runs.part, runs.limit(), runs.test)
	w.run(t, "tmpfs", 0.01, 3*time.Minute, testMountBelow)
	w.run(t, "signals", 0.01, 3*time.Minute, testSignals)
	thin := c.Mount("-o", "via")
	mounts = append(mounts, thin)
	beside := &world{mounts: mounts, dirs: []string{dirs[0], thin.Dir}}
	beside.run(t, "thin", 0.15, 3*time.Minute, beside.testThinMatrix)
	beside.run(t, "lockafterclose", 0.02, 3*time.Minute, testLockAfterClose)
	for _, m := range mounts {
		m.Unmount()
	}
	c.Check()
}

// world is the cluster that the tests of one run share.
type world struct {
	mounts []*harness.Mount
	dirs   []string
	steps  atomic.Int64 // counted by a test that tells how it gets on
}

// run runs one test in a new directory of the cluster; in a long run again and again, for a part of the time.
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

// longer is how many times as much a test does at once in a long run.
const longer = 5

// rounds is n, or more where a long run was asked for.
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

// steadyLease returns the flags of a mount that must not lose its session. An emulated machine can stall for longer
// than the default lease.
func steadyLease() []string {
	if testing.Short() {
		return []string{"--lease", "2m"}
	}
	return nil
}

// drawnSeed is the seed of a test's random choices, and is told.
func drawnSeed(t *testing.T) int64 {
	t.Helper()
	seed, err := strconv.ParseInt(os.Getenv("DFS_SEED"), 10, 64)
	if err != nil {
		seed = time.Now().UnixNano()
	}
	t.Logf("DFS_SEED=%d replays it", seed)
	return seed
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
