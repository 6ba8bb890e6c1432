//go:debug randseednop=0
package sim

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

var plainForm = form{name: "simulation", test: "TestSimulation", variable: "DFS_SIM_SEEDS", seeds: 12, furtherSeeds: 32}

// TestSimulation runs seeds, each a cluster of its own that is broken about a hundred times, and prints what they came to.
// Seeds run in processes of one processor each: so a run is as alike from one time to the next as Go's scheduler allows, and a
// panic or a hang is one seed's.
// Bits flip on one node only, and the others are scrubbed before a node is removed: three replicas cannot promise more.
func TestSimulation(t *testing.T) { plainForm.run(t) }

// TestFurtherSeeds is TestSimulation with other seeds for each turn, and with the checks of coverage.
func TestFurtherSeeds(t *testing.T) {
	tier.Long(t)
	plainForm.runFurther(t)
}

// form is the simulation with or without the pool.
type form struct {
	name         string   // in the tally
	test         string   // the test that calls run; workers and replays use it
	outsets      []outset // of the pool, for one seed after another; none without a pool
	parity       bool
	trips        func(*world) []trip // replace the usual work and faults
	variable     string              // of the environment, which overrides seeds
	seeds        int                 // of the short tier
	furtherSeeds int                 // of make test-long; so many are enough to reach every event
}

func (f form) pooled() bool { return len(f.outsets) > 0 }

func isWorker() bool { return os.Getenv("DFS_SIM_WORKER") != "" }

func (f form) run(t *testing.T) {
	switch {
	case isWorker():
		f.work(t)
	case os.Getenv("DFS_SIM_SEED") != "":
		f.replay(t)
	default:
		f.runChosen(t)
	}
}

func number(t *testing.T, name string, otherwise int) int {
	s := os.Getenv(name)
	if s == "" {
		return otherwise
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatalf("%s=%s: %v", name, s, err)
	}
	return n
}

// replay runs one seed, again and again if that is asked for: where the scheduler decides, not every run does the same.
func (f form) replay(t *testing.T) {
	runtime.GOMAXPROCS(1)
	seed := uint64(number(t, "DFS_SIM_SEED", 1))
	for range number(t, "DFS_SIM_REPEAT", 1) {
		out := f.runSeed(t, seed)
		for _, line := range out.trace {
			fmt.Println(line)
		}
		if len(out.Failed) > 0 {
			t.Fatal(strings.Join(out.Failed, "\n"))
		}
	}
}

// outcomePrefix starts the line in which a worker reports a seed.
const outcomePrefix = "SIM "

// work runs the seeds from DFS_SIM_WORKER on, each DFS_SIM_STEP-th, as many as the reader of the output takes.
func (f form) work(t *testing.T) {
	seed, step := number(t, "DFS_SIM_WORKER", 1), number(t, "DFS_SIM_STEP", 1)
	out := json.NewEncoder(os.Stdout)
	in := bufio.NewScanner(os.Stdin)
	for ; in.Scan(); seed += step { // a line asks for a seed
		o := f.runSeed(t, uint64(seed))
		if len(o.Failed) > 0 {
			o.Trace = o.trace
		}
		fmt.Print("\n" + outcomePrefix)
		if err := out.Encode(o); err != nil {
			t.Fatal(err)
		}
	}
}

// totals of a run.
type totals struct {
	form
	until time.Time // no seed starts later; zero except in a soak

	mu       sync.Mutex
	outcomes []outcome
	broken   int
	tally    *soak.Tally
}

// lastSeed is the greatest that a soak has taken, as its tally names it.
func (f form) lastSeed() string { return f.name + ": last seed" }

// runChosen runs the first seeds, or those that the environment asks for. A soak goes on behind the seeds of earlier soaks.
func (f form) runChosen(t *testing.T) {
	sum := totals{form: f, tally: soak.Open(t)}
	from, seeds := 1, f.seeds
	if soak.Time() > 0 {
		sum.until = time.Now().Add(soak.Time())
		from = max(f.seeds, int(sum.tally.Count(f.lastSeed()))) + 1
		seeds = 1 << 40
	}
	sum.supervise(t, number(t, "DFS_SIM_FROM", from), number(t, f.variable, seeds))
	isShortForm := soak.Time() == 0 && os.Getenv(f.variable) == ""
	if !isShortForm && len(sum.outcomes) >= f.furtherSeeds {
		sum.checkCoverage(t)
	}
}

// runFurther runs the seeds of make test-long.
func (f form) runFurther(t *testing.T) {
	sum := totals{form: f, tally: soak.Open(t)}
	sum.supervise(t, firstFurtherSeed(t), f.furtherSeeds)
	sum.checkCoverage(t)
}

// firstFurtherSeed lies behind the seeds that soaks reach.
func firstFurtherSeed(t *testing.T) int { return 1e9 + int(tier.Seed(t)%1e9) }

func (s *totals) supervise(t *testing.T, from, seeds int) {
	begin := time.Now()
	workers := min(runtime.NumCPU(), seeds)
	s.runSeeds(t, from, from+seeds, workers)
	s.print(t, from, workers, time.Since(begin))
	s.printEvents(t)
	if s.pooled() {
		s.printPool(t)
	}
	if short := s.failures(s.test); short != "" {
		t.Log(short) // last of all, as records of a run keep its end
	}
}

// checkCoverage ends the test if the seeds have missed something without which their checks prove too little.
func (s *totals) checkCoverage(t *testing.T) {
	if t.Failed() {
		return
	}
	snapshots, recalls, seeds := 0, 0, len(s.outcomes)
	for _, o := range s.outcomes {
		snapshots += o.Snaps.Checked
		recalls += o.Locks.Recalls
	}
	switch {
	case s.trips != nil:
		s.checkTripCoverage(t)
	case snapshots < seeds:
		tier.MissedEvent(t, "only %d snapshots were checked in %d seeds", snapshots, seeds)
	case !s.pooled() && recalls < seeds/2:
		tier.MissedEvent(t, "only %d requests met a delegation in %d seeds", recalls, seeds)
	case s.pooled() && len(s.missedEvents()) > 0:
		tier.MissedEvent(t, "no %q in %d seeds", s.missedEvents(), seeds)
	}
}

func (s *totals) hasTime() bool { return s.until.IsZero() || time.Now().Before(s.until) }

// runSeeds runs the seeds from first up to, but not including, end.
func (s *totals) runSeeds(t *testing.T, first, end, workers int) {
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			for seed := first + i; seed < end && s.hasTime(); {
				seed = s.worker(t, seed, workers, end)
			}
		})
	}
	wg.Wait()
}

// scratch makes a directory in memory, where syncs cost nothing. The runner of make test removes DFS_TEST_SHM, also
// after an interrupt.
func scratch() (string, error) {
	parent := cmp.Or(os.Getenv("DFS_TEST_SHM"), "/dev/shm")
	if _, err := os.Stat(parent); err != nil {
		parent = ""
	}
	return os.MkdirTemp(parent, "dfs-sim-")
}

// worker runs a process with the seeds from seed on; it returns the seed with which the next process goes on.
func (s *totals) worker(t *testing.T, seed, step, end int) int {
	cmd := exec.Command(os.Args[0], "-test.run=^"+s.test+"$", "-test.timeout=0")
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", fmt.Sprint("DFS_SIM_WORKER=", seed), fmt.Sprint("DFS_SIM_STEP=", step))
	dir, err := scratch()
	if err != nil {
		t.Error(err)
		return end
	}
	defer os.RemoveAll(dir) // a process that is ended leaves its files
	cmd.Env = append(cmd.Env, "TMPDIR="+dir)
	var said tail
	cmd.Stderr = &said
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Error(err)
		return end
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Error(err)
		return end
	}
	answers := bufio.NewReader(io.TeeReader(out, &said))
	for ; seed < end && s.hasTime(); seed += step {
		if _, err := io.WriteString(in, "\n"); err != nil {
			break
		}
		o, err := nextOutcome(answers)
		if err != nil { // the process died with it
			_ = cmd.Wait()
			if keepDir != "" {
				_ = os.WriteFile(filepath.Join(keepDir, fmt.Sprintf("seed-%d-ended.log", seed)), said.b, 0o600)
			}
			s.note(t, outcome{Seed: uint64(seed), Failed: []string{"the process ended: " + said.String()}})
			return seed + step
		}
		s.note(t, o)
		if o.Exited {
			_ = cmd.Wait()
			return seed + step
		}
	}
	in.Close()
	_, _ = io.Copy(io.Discard, answers)
	_ = cmd.Wait()
	return seed
}

func nextOutcome(r *bufio.Reader) (o outcome, err error) {
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return o, err
		}
		if rest, ok := strings.CutPrefix(line, outcomePrefix); ok {
			return o, json.Unmarshal([]byte(rest), &o)
		}
	}
}

// tail keeps the end of what a process said.
type tail struct {
	mu sync.Mutex
	b  []byte
}

func (s *tail) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.b = append(s.b, p...)
	if len(s.b) > 1<<20 {
		s.b = append([]byte(nil), s.b[len(s.b)-1<<19:]...)
	}
	return len(p), nil
}

// String is the part from a panic on, shortened.
func (s *tail) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := string(s.b)
	for _, word := range []string{"panic: ", "fatal error: "} {
		if i := strings.Index(text, word); i >= 0 {
			text = text[i:]
			break
		}
	}
	return text[:min(len(text), 4000)]
}

func (s *totals) note(t *testing.T, o outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wrong, faults := 0, 0
	if len(o.Failed) > 0 {
		s.broken++
		wrong = 1
		t.Errorf("seed %d: %s\nthe last of what was done:\n%s\nagain: %s",
			o.Seed, strings.Join(o.Failed, "\n"), strings.Join(o.Trace[max(0, len(o.Trace)-60):], "\n"), o.again(s.test))
	}
	o.Trace = nil
	s.outcomes = append(s.outcomes, o)
	for _, n := range o.Faults {
		faults += n
	}
	s.tally.Add(s.name+": seeds", 1)
	s.tally.Add(s.name+": faults", faults)
	s.tally.Add(s.name+": violations", wrong)
	s.tally.Set(s.lastSeed(), max(s.tally.Count(s.lastSeed()), int64(o.Seed)))
	s.tally.Save()
}

// failuresMost is how many failed seeds are named at the end.
const failuresMost = 10

// failures names the seeds that failed, and what failed first in each; "": none did.
func (s *totals) failures(test string) string {
	var lines []string
	for _, o := range s.outcomes {
		if len(o.Failed) > 0 {
			first := strings.Join(strings.Fields(o.Failed[0]), " ")
			lines = append(lines, fmt.Sprintf("seed %d: %.300s\n  again: %s", o.Seed, first, o.again(test)))
		}
	}
	n := len(lines)
	if n == 0 {
		return ""
	}
	if n > failuresMost {
		lines = append(lines[:failuresMost], fmt.Sprintf("and %d more", n-failuresMost))
	}
	return fmt.Sprintf("failed seeds: %d\n%s", n, strings.Join(lines, "\n"))
}

// print prints the figures.
func (s *totals) print(t *testing.T, from, workers int, real time.Duration) {
	var all outcome
	all.Faults = map[string]int{}
	var faults int
	var longestCheck time.Duration
	for _, o := range s.outcomes {
		all.Virtual += o.Virtual
		all.Ran += o.Ran
		all.Checked += o.Checked
		all.Ops += o.Ops
		all.Errors += o.Errors
		all.Compared += o.Compared
		all.Lost += o.Lost
		all.Snaps.Checked += o.Snaps.Checked
		all.Snaps.Reread += o.Snaps.Reread
		all.Snaps.Removed += o.Snaps.Removed
		all.Locks.add(o.Locks)
		longestCheck = max(longestCheck, o.Checked)
		for kind, n := range o.Faults {
			all.Faults[kind] += n
			faults += n
		}
	}
	n := len(s.outcomes)
	if n == 0 {
		t.Fatal("no seed was run")
	}
	soak.Figures(t, "%d seeds from %d on, %d with a violation; %.0f virtual seconds in %.0f real ones on %d processors: %.0f times real time (%.0f in processor time)",
		n, from, s.broken, all.Virtual.Seconds(), real.Seconds(), workers, all.Virtual.Seconds()/real.Seconds(), all.Virtual.Seconds()/(all.Ran+all.Checked).Seconds())
	t.Logf("the longest check of a seed's histories took %v", longestCheck)
	t.Logf("%d operations, %d of them failed; %d ledger steps lost with sessions; %d comparisons of replicas under way",
		all.Ops, all.Errors, all.Lost, all.Compared)
	soak.Figures(t, "%d snapshots checked, %d reads of them on single replicas, %d removed",
		all.Snaps.Checked, all.Snaps.Reread, all.Snaps.Removed)
	soak.Figures(t, "%d file locks granted, %d of them under a delegation; %d requests for another mount's delegated file",
		all.Locks.Granted, all.Locks.Delegated, all.Locks.Recalls)
	soak.Figures(t, "%d file locks reclaimed, %d lost to a rival", all.Locks.Reclaimed, all.Locks.Contested)
	soak.Figures(t, "%d faults, %d a seed", faults, faults/max(n, 1))
	for kind, k := range all.Faults {
		t.Logf("%8d %s", k, kind)
	}
}

// seedRand seeds what the packages draw from math/rand (election timeouts).
func seedRand(seed uint64) { rand.Seed(int64(seed)) } //nolint:staticcheck // the one way to seed what others draw
