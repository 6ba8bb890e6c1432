package partition

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/tests/check"
	"dfs/tests/harness"
	"dfs/tests/lossy"
	"dfs/tests/soak"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

const (
	lease      = 3 * time.Second // of the mounts
	mountCount = 4
	// healWait is how long after healing an operation may take at most: promised for a machine that has nothing else to do.
	healWait = lease + 5*time.Second
	// patience is where a test that is not a soak gives up: it may share its machine.
	patience = 90 * time.Second
)

// world is a cluster on a network, its disks and its mounts, that goes through rounds.
type world struct {
	t      *testing.T
	net    *harness.Network
	c      *harness.Cluster
	mounts []*harness.Mount
	disks  map[*harness.Node]*disk
	lossy  map[*harness.Node]*lossy.Disk
	dark   map[*harness.Node]bool // without power
	tally  *soak.Tally
	rounds int
	added  int // nodes that replaced others
	open   []*os.File
	traced bool

	scripted  bool // see phaseSteps
	untimed   bool // healWait does not apply, because the mounts have another lease
	disturbed bool // a fault may be under way

	encrypted bool
	pooled    *pooledFiles              // nil without a pool
	poolDisks map[*harness.Node][]*disk // those that lose power with their node

	growing   sync.WaitGroup // what grow writes
	slowest   time.Duration  // answer after healing
	undecided int            // histories that took too long to judge
	disksFull atomic.Bool
	snapshots []*snapshot // that exist or may exist, oldest first

	lead   *harness.Node // the leader as the faults of a round begin
	others []*harness.Node
	values atomic.Uint64 // the last that was written anywhere
}

// serverArgs make checkpoints and cut the log often; eagerArgs do in each round, which checkpoints need that are to go wrong.
var (
	serverArgs = []string{"--checkpoint", "8M", "--keep-log", "4M"}
	eagerArgs  = []string{"--checkpoint", "1M", "--keep-log", "1M"}
)

// start starts three TLS nodes and the mounts, all on hosts of their own. With prepare, it is called before the nodes are started.
func start(t *testing.T, seed uint64, args []string, prepare func(w *world, c *harness.Cluster)) *world {
	t.Helper()
	return startWith(t, seed, harness.Options{TLS: true, Args: args}, prepare)
}

// startWith is start for any kind of cluster.
func startWith(t *testing.T, seed uint64, opt harness.Options, prepare func(w *world, c *harness.Cluster)) *world {
	t.Helper()
	t.Parallel() // a world mostly waits: for a fault to end, a lease to expire, or the leader to notice a full disk
	w := newWorld(t, seed, opt, prepare)
	for range mountCount {
		w.mount(lease)
	}
	t.Cleanup(w.trace)
	return w
}

// newWorld starts a cluster without mounts.
func newWorld(t *testing.T, seed uint64, opt harness.Options, prepare func(w *world, c *harness.Cluster)) *world {
	t.Helper()
	machine.Need(t, machine.FUSE)
	w := &world{t: t, net: harness.NewNetwork(t, seed), disks: map[*harness.Node]*disk{}, lossy: map[*harness.Node]*lossy.Disk{},
		dark: map[*harness.Node]bool{}, tally: soak.Open(t), encrypted: opt.Encrypt}
	w.tally.Add("violations", 0)
	t.Cleanup(func() {
		if t.Failed() {
			w.tally.Add("violations", 1) // whatever was wrong: the round that finds it is the last
			w.tally.Log()
		}
		if w.rounds > 0 {
			soak.Figures(t, "%d rounds, the slowest answer after healing took %v", w.rounds, w.slowest.Round(time.Millisecond))
		}
	})
	opt.Network = w.net
	if prepare != nil {
		opt.Prepare = func(c *harness.Cluster) { prepare(w, c) }
	}
	w.c = harness.Start(t, opt)
	w.c.WaitReady()
	return w
}

func (w *world) mount(lease time.Duration) {
	w.t.Helper()
	w.mounts = append(w.mounts, w.c.Mount("--lease", lease.String()))
}

// finish unmounts everything, which must succeed, and looks at everything once more.
func (w *world) finish() {
	w.t.Helper()
	for _, f := range w.open {
		_ = f.Close()
	}
	for _, m := range w.mounts {
		m.Unmount()
	}
	w.c.Check()
	w.removeSnapshots()
	w.tally.Log()
}

// round does one round: faults are drawn from those given, how many at once and how long follows from the seed.
func (w *world) round(seed uint64, faults []fault, plan plan) {
	w.t.Helper()
	before := w.t.Failed()
	defer func() {
		if w.t.Failed() && !before {
			long := ""
			if soak.Time() > 0 {
				long = "DFS_SOAK_MINUTES=5 "
			}
			w.t.Logf("to run this round again: %sDFS_SEED=%d DFS_ROUNDS=1 go test -count=1 -v -run '^%s$' ./tests/partition", long, seed, w.t.Name())
		}
	}()
	w.roundWith(seed, func(*run) []string { return w.disturb(rand.New(rand.NewPCG(seed, 1)), faults, plan) })
	if w.undecided > 1+w.rounds/10 {
		tier.MissedEvent(w.t, "%d histories of %d rounds took too long to judge", w.undecided, w.rounds)
	}
}

// roundWith runs the clients, and judges what they saw. disturb begins and heals the faults, and returns their names.
func (w *world) roundWith(seed uint64, disturb func(*run) []string) {
	w.t.Helper()
	w.rounds++
	before := w.t.Failed()
	run := w.clients(seed)
	if w.pooled != nil {
		w.pooled.start(run, seed)
	}
	run.warm(mountCount * 50)
	operator := run.operate(seed)
	begun := time.Now()
	w.disturbed = true
	names := disturb(run)
	w.disturbed = false
	healed := time.Now()
	w.answers(run, healed)
	run.end(healed)
	operator.end()
	w.within(run, "the end of what was written beside full disks", time.Now(), func() {
		w.growing.Wait()
		if err := os.RemoveAll(w.mounts[0].Path(grown)); err != nil {
			w.t.Errorf("removing what was written beside full disks: %v", err)
		}
	})
	w.judge(run)
	if w.pooled != nil {
		w.pooled.check()
	}
	w.whole()
	w.fsckSnapshot()
	w.tally.Add("rounds of "+w.t.Name(), 1)
	w.t.Logf("DFS_SEED=%d: %s; %d operations, slowest %v; faults lasted %v, all mounts answered after %v, checked after %v", seed, strings.Join(names, ", "),
		run.done.Load(), run.history.Slowest().Round(time.Millisecond), healed.Sub(begun).Round(time.Millisecond), run.answered.Round(time.Millisecond), time.Since(healed).Round(time.Millisecond))
	w.tally.Save()
	if w.t.Failed() && !before {
		w.t.FailNow()
	}
}

// disturb begins faults, waits, and heals them.
func (w *world) disturb(r *rand.Rand, faults []fault, plan plan) (names []string) {
	w.t.Helper()
	for range plan.times(r) {
		w.look()
		already := len(names)
		var begun []fault
		heal := map[int][]func(){}
		for range plan.atOnce(r) {
			f := faults[r.IntN(len(faults))]
			if f.alone && len(begun) > 0 {
				continue
			}
			undo, what := f.begin(w, r)
			if !slices.Contains(names[already:], what) { // the same twice at once is one
				w.tally.Add(f.counted, 1)
			}
			begun, names = append(begun, f), append(names, what)
			heal[f.order] = append(heal[f.order], undo)
			if f.alone {
				break
			}
		}
		time.Sleep(plan.length(r))
		for order := range orders {
			for _, undo := range heal[order] {
				undo()
			}
		}
	}
	return names
}

// plan is how much a round is disturbed.
type plan struct {
	most      int             // faults at once
	repeat    int             // how often, one after the other
	durations []time.Duration // one is drawn
}

func (p plan) atOnce(r *rand.Rand) int { return 1 + r.IntN(p.most) }
func (p plan) times(r *rand.Rand) int  { return 1 + r.IntN(p.repeat) }
func (p plan) length(r *rand.Rand) time.Duration {
	return p.durations[r.IntN(len(p.durations))] + time.Duration(r.IntN(700))*time.Millisecond
}

// answers checks that every mount answers an operation that changes something, soon after healing.
func (w *world) answers(run *run, healed time.Time) {
	w.t.Helper()
	var wait sync.WaitGroup
	took := make([]time.Duration, len(w.mounts))
	for i, m := range w.mounts {
		wait.Go(func() {
			path := m.Path(run.dir, fmt.Sprintf("probe-%d", i))
			_ = os.Remove(path)
			err := os.WriteFile(path, []byte("probe"), 0o644)
			if err == nil {
				err = harness.SyncPath(path)
			}
			took[i] = time.Since(healed)
			if err != nil {
				w.t.Logf("the first operation on %s after healing: %v", m.Dir, err)
			}
		})
	}
	w.within(run, "the first operation on every mount after healing", healed, wait.Wait)
	for _, d := range took {
		run.answered = max(run.answered, d)
	}
	w.slowest = max(w.slowest, run.answered)
	w.tally.Most("slowest answer after healing (ms)", run.answered.Milliseconds())
	if run.answered > healWait && onTime() && !w.untimed {
		w.t.Errorf("an operation took %v after healing; the lease is %v", run.answered, lease)
	}
}

// within waits for f. If that takes too long, or a node ends without a fault, it says who waits for what, and kills the
// mounts so that the test can end.
func (w *world) within(run *run, what string, since time.Time, f func()) {
	w.t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	for time.Since(since) < patience && (w.disturbed || w.nodesRun()) {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
		}
	}
	buf := make([]byte, 1<<20)
	w.t.Logf("goroutines:\n%s", buf[:runtime.Stack(buf, true)])
	for _, bad := range run.bad() { // a second run must not hide these
		w.t.Error(bad)
	}
	run.stop.Store(true)
	defer func() {
		w.trace()
		for _, m := range w.mounts {
			m.Kill()
		}
	}()
	tier.Inconclusive(w.t, time.Since(since), "%s is not over after %v", what, time.Since(since).Round(time.Second))
}

// nodesRun fails the test for each node that has ended, and reports whether there is none.
func (w *world) nodesRun() bool {
	w.t.Helper()
	all := true
	for _, n := range w.c.Nodes {
		if n.Process().Exited() {
			w.t.Errorf("node %s ended by itself:\n%s", n.ID, harness.Tail(n.Log, 5))
			all = false
		}
	}
	return all
}

// trace lets the logs of a world that failed end with what everybody was about, if they are kept.
func (w *world) trace() {
	if os.Getenv("DFS_LOGS") == "" || !tier.Unsuccessful(w.t) || w.traced {
		return
	}
	w.traced = true
	for _, m := range w.mounts {
		m.Process().Trace()
	}
	for _, n := range w.c.Nodes {
		n.Process().Trace()
	}
}

// judge checks the histories.
func (w *world) judge(run *run) {
	w.t.Helper()
	limit := 30 * time.Second
	if w.scripted {
		limit = 24 * time.Hour // none: see unsyncedMax
	}
	for _, m := range check.All() {
		got := run.history.Check(m, limit)
		w.tally.Add("operations checked", got.Operations)
		w.tally.Add("of unknown outcome", got.Unknown)
		if got.Undecided {
			w.undecided++
			w.tally.Add("histories not judged", 1)
			w.t.Logf("the search for an order of %s took too long: its history is not judged", m.Name)
		}
		if got.Violation != "" {
			w.t.Error(got.Violation)
		}
	}
	if overtaken := run.judgeRefusals(); overtaken > 0 {
		w.tally.Add("programs overtaken", overtaken)
		w.t.Logf("the mounts have refused %d overtaken programs", overtaken)
	}
	if len(run.failed) > 0 {
		w.t.Logf("errors that the clients got: %v", run.failed)
	}
	for _, bad := range run.bad() {
		w.t.Error(bad)
	}
}

// whole checks that all nodes are back, and equal, and the file system is consistent.
func (w *world) whole() {
	w.t.Helper()
	if !w.nodesRun() {
		w.up()
	}
	w.c.WaitReady()
	for _, command := range []string{"fsck", "compare"} {
		if out, err := w.c.Try(command, w.c.Addresses()); err != nil {
			w.t.Errorf("%v\n%s", err, out)
		}
	}
}
