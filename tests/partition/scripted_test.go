package partition

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// A scripted round has one given fault, and a fixed amount of work. Each client gets phaseSteps further operations at
// the round's start, just before the fault, once the fault has begun, and after healing.
const (
	phaseSteps = 15
	// unsyncedMax is the most operations between two fsyncs of a client in a scripted round. An error makes their outcome
	// unknown, and each unknown outcome can double the search for an order. With so few, the search needs no time limit.
	unsyncedMax = 2
	// steadyLease outlasts the stalls of a busy machine, and every fault of a scripted round.
	steadyLease = 2 * time.Minute
	// steadyMounts is the number of mounts with that lease in a scripted world. Only the last mount has the short one.
	steadyMounts = mountCount - 1
)

// TestPartition cuts off the leader together with a mount, and then that mount alone. Each cut lasts until the other
// mounts have done their work, for which they need a new leader and the locks of the mount that is cut off.
func TestPartition(t *testing.T) {
	seed := tier.Seed(t)
	w := startScripted(t, seed, serverArgs, nil)
	w.script(seed, fault{"cuts", orderFirst, true, cutLeaderAndLastMount}, w.mounts[:steadyMounts])
	w.script(seed+1, fault{"cuts", orderFirst, true, cutLastMount}, w.mounts[:steadyMounts])
	w.finish()
}

// TestLossyDisks lets one disk fail. Then all disks lose power twice, and forget or tear what was not synced.
// Only the tests on such disks catch a missing sync of the log: on ext4 over a loop device, O_DIRECT writes survive the
// simulated power loss.
func TestLossyDisks(t *testing.T) {
	seed := tier.Seed(t)
	w := startScripted(t, seed, eagerArgs, lossyDisks)
	w.script(seed, failingDisk(), w.mounts)
	w.script(seed+1, powerLoss(), nil)
	w.script(seed+2, powerLoss(), nil)
	w.finish()
}

// startScripted is start for a test of scripted rounds.
func startScripted(t *testing.T, seed uint64, args []string, prepare func(w *world, c *harness.Cluster)) *world {
	t.Helper()
	w := newWorld(t, seed, harness.Options{TLS: true, Args: args}, prepare)
	w.scripted = true
	for range steadyMounts {
		w.mount(steadyLease)
	}
	w.mount(lease)
	t.Cleanup(w.trace)
	return w
}

// script does a scripted round. The fault lasts until the clients of the served mounts have done their operations.
func (w *world) script(seed uint64, f fault, served []*harness.Mount) {
	w.t.Helper()
	w.roundWith(seed, func(run *run) []string {
		w.look()
		run.allowPhase()
		run.warm(run.done.Load() + phaseSteps) // so that the fault meets operations under way
		heal, what := f.begin(w, rand.New(rand.NewPCG(seed, 1)))
		w.tally.Add(f.counted, 1)
		run.allowPhase()
		run.awaitPhase("the work under the fault", served)
		heal()
		w.disturbed = false
		run.allowPhase()
		run.awaitPhase("the work after healing", w.mounts)
		return []string{what}
	})
}

func (s *run) allowPhase() { s.allowed.Add(phaseSteps) }

// awaitPhase waits until the clients of these mounts have done all the operations that they may.
func (s *run) awaitPhase(what string, mounts []*harness.Mount) {
	s.w.t.Helper()
	s.w.within(s, what, time.Now(), func() {
		for _, c := range s.clients {
			for slices.Contains(mounts, c.mount) && c.mayStep() && !s.stop.Load() {
				time.Sleep(10 * time.Millisecond)
			}
		}
	})
}

func cutLeaderAndLastMount(w *world, _ *rand.Rand) (func(), string) {
	leader, others := w.leader()
	mounts := w.mountHosts()
	w.net.Cut([]*harness.Host{leader.Host, mounts[steadyMounts]}, append(hosts(others), mounts[:steadyMounts]...))
	return w.net.Heal, "the leader " + leader.ID + " with the last mount cut off from the rest"
}

func cutLastMount(w *world, _ *rand.Rand) (func(), string) {
	w.net.Cut(hosts(w.c.Nodes), w.mountHosts()[steadyMounts:])
	return w.net.Heal, "the last mount cut off from all nodes"
}
