package sim

import (
	"fmt"
	"testing"
	"testing/cryptotest"
	"time"
)

// outcome is what one seed came to.
type outcome struct {
	Seed     uint64
	Virtual  time.Duration // of the run
	Ran      time.Duration // processor time of the run
	Checked  time.Duration // processor time of the check of its history
	Ops      int
	Errors   int
	Faults   map[string]int
	Compared int
	Snaps    snapshotCounts
	Locks    fileLockCounts
	Pool     map[poolEvent]int `json:",omitempty"`
	Events   map[event]int
	Lost     uint64   // ledger steps lost with sessions
	Failed   []string `json:",omitempty"`
	Trace    []string `json:",omitempty"`

	Exited bool `json:",omitempty"` // its process has ended with it

	trace []string
}

// again is the command that runs it again.
func (o *outcome) again(test string) string {
	return fmt.Sprintf("DFS_SIM_SEED=%d DFS_SIM_REPEAT=20 go test -count=1 -run %s -v ./tests/sim", o.Seed, test)
}

// checkMax is the processor time in which the history of one object must be decided.
const checkMax = 30 * time.Second

func (f form) newWorld(t *testing.T, seed uint64) *world {
	w := newWorld(t, seed)
	if f.pooled() {
		w.pool = newPoolRun(w, f)
	}
	return w
}

// runSeed runs a seed and checks its history.
func (f form) runSeed(t *testing.T, seed uint64) (out outcome) {
	t.Run(fmt.Sprint(seed), func(t *testing.T) {
		cryptotest.SetGlobalRandom(t, seed)
		seedRand(seed)
		var w *world
		begin := cpu()
		f.inVirtualTime(t, seed, func(_ *testing.T, fresh *world) {
			w = fresh
			if f.trips != nil {
				w.travel(f.trips(w))
			} else {
				w.run()
			}
		})
		out = outcome{Seed: seed, Virtual: w.lasted, Ran: cpu() - begin, Ops: len(w.history), Errors: w.errors, Faults: w.faults, Compared: w.compared,
			Snaps: w.operator.counts, Locks: w.locks.counts, Failed: w.failed, trace: w.trace}
		out.Events = w.events
		if f.pooled() {
			out.Pool = w.pool.counts
		}
		for _, l := range w.ledgers {
			out.Lost += l.lost
		}
		begin = cpu()
		wrong, late := checkHistory(w.settled(), checkMax)
		out.Checked = cpu() - begin
		if len(late) > 0 {
			undecided := fmt.Sprintf("the histories of %q are not decided in %v of processor time", late, checkMax)
			out.Failed = append(out.Failed, undecided)
		}
		for name, list := range wrong {
			out.Failed = append(out.Failed, fmt.Sprintf("%s: this history cannot be:\n%s", name, describe(list)))
		}
		w.keep(out.Failed)
	})
	return out
}
