package partition

import (
	"slices"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

// onTime reports whether promised times are held to: in a soak that has the machine for itself.
func onTime() bool { return soak.Time() > 0 && soak.Worlds() == 1 }

// goOn does so many rounds or, in a soak, as many as fit into a part of the time.
func (w *world) goOn(seed uint64, rounds int, part float64, faults []fault, plan plan) {
	w.t.Helper()
	for i := range soak.Rounds(rounds, part) {
		w.round(seed+uint64(i), faults, plan)
	}
}

// durations of faults.
func durations() []time.Duration {
	if soak.Time() > 0 {
		return []time.Duration{1 * time.Second, 1 * time.Second, 1 * time.Second, 2 * time.Second, 2 * time.Second, 3 * time.Second, 6 * time.Second, 14 * time.Second}
	}
	return []time.Duration{500 * time.Millisecond, 1 * time.Second, 2 * time.Second, 3 * time.Second}
}

// TestNemesis: cuts, kills and pauses of anybody.
func TestNemesis(t *testing.T) {
	tier.Long(t)
	seed := tier.Seed(t)
	w := start(t, seed, serverArgs, ownDisks)
	faults, repeat := slices.Concat(cuts(), cuts(), kills(), pauses(), disks()), 1
	if soak.Time() > 0 {
		faults, repeat = slices.Concat(faults, kills(), losses()), 4
	}
	w.goOn(seed, 5, 1, faults, plan{most: 2, repeat: repeat, durations: durations()})
	w.finish()
}

// TestPlainCluster runs cuts, kills and pauses on a cluster without TLS.
func TestPlainCluster(t *testing.T) {
	tier.Long(t)
	seed := tier.Seed(t)
	w := startWith(t, seed, harness.Options{Args: serverArgs}, nil)
	w.goOn(seed, 3, 1, slices.Concat(cuts(), kills(), pauses()), plan{most: 2, repeat: 1, durations: durations()})
	w.finish()
}

// TestInTurn: what TestNemesis draws seldom, or only in a soak, each once. The seed says which is first.
func TestInTurn(t *testing.T) {
	tier.Long(t)
	faults := []fault{
		fullOn(1), fullOn(2), fullOn(3), {"disks frozen", orderFirst, true, frozenLeader}, {"rolling restarts", orderNodes, true, rolling},
		{"nodes replaced", orderNodes, true, replaceNode},
	}
	seed := tier.Seed(t)
	w := start(t, seed, serverArgs, ownDisks)
	for i := range soak.Rounds(len(faults), 1) {
		seed := seed + uint64(i)
		next := seed % uint64(len(faults))
		w.round(seed, faults[next:next+1], plan{most: 1, repeat: 1, durations: durations()[:1]})
	}
	w.finish()
}

// TestPauses: mounts and leaders stand still and go on.
func TestPauses(t *testing.T) {
	tier.Long(t)
	seed := tier.Seed(t)
	w := start(t, seed, serverArgs, nil)
	faults, repeat := pauses(), 1
	if soak.Time() > 0 {
		faults, repeat = slices.Concat(faults, leaderPauses()), 4
	}
	w.goOn(seed, 6, 1, faults, plan{most: 2, repeat: repeat, durations: durations()})
	w.finish()
}

// TestLossyDisksAtRandom mixes the faults of TestLossyDisks with kills, pauses and the power loss of a single node.
func TestLossyDisksAtRandom(t *testing.T) {
	tier.Long(t)
	seed := tier.Seed(t)
	w := start(t, seed, eagerArgs, lossyDisks)
	repeat := 1
	if soak.Time() > 0 {
		repeat = 4
		w.goOn(seed, 1, 0.1, []fault{failingDisk()}, plan{most: 1, repeat: 1, durations: durations()})
	}
	w.goOn(seed, 2, 0.9, lossyFaults(), plan{most: 2, repeat: repeat, durations: durations()})
	w.finish()
}
