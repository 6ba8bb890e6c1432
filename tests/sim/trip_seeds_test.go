package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/vocab/away"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

var tripForm = form{name: "trip simulation", test: "TestTripSimulation", trips: drawTrips,
	variable: "DFS_SIM_TRIP_SEEDS", seeds: 2, furtherSeeds: 12}

// TestTripSimulation sends a laptop away again and again, in a cluster that is otherwise well.
func TestTripSimulation(t *testing.T) { tripForm.run(t) }

func TestFurtherTripSeeds(t *testing.T) {
	tier.Long(t)
	tripForm.runFurther(t)
}

// event is an outcome of a gap, or of a closed file.
type event string

const (
	sessionWentOn     event = "sessions that outlasted a gap"
	sessionLapsed     event = "lapsed sessions"
	sessionFenced     event = "sessions that ended with a rescue"
	returnWon         event = "returns just before a fence or a lapse"
	returnLost        event = "returns just after a fence or a lapse"
	cameAndWent       event = "short returns"
	rivalTimed        event = "rivals timed"
	rescueInterrupted event = "rescues interrupted"
	choreRefused      event = "calls refused after an undone change"
)

var (
	// commonEvents are those that the further seeds must reach.
	commonEvents = []event{inPlace, rescuedWhole, sessionWentOn, sessionFenced, rivalTimed, choreRefused}
	rareEvents   = []event{rescuedMarked, overwritten, sessionLapsed, returnWon, returnLost, cameAndWent, rescueInterrupted}
)

func (w *world) count(e event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events[e]++
}

func (s *totals) sumOf(e event) (sum int) {
	for _, o := range s.outcomes {
		sum += o.Events[e]
	}
	return sum
}

func (s *totals) printEvents(t *testing.T) {
	for _, e := range slices.Concat(commonEvents, rareEvents) {
		if sum := s.sumOf(e); sum > 0 {
			soak.Figures(t, "%d %s", sum, e)
		}
	}
}

func (s *totals) checkTripCoverage(t *testing.T) {
	if i := slices.IndexFunc(commonEvents, func(e event) bool { return s.sumOf(e) == 0 }); i >= 0 {
		tier.MissedEvent(t, "no %s in %d seeds", commonEvents[i], len(s.outcomes))
	}
}

// drawTrips gives every second seed a pool, and every fifth one a gap of up to 5 minutes.
func drawTrips(w *world) (trips []trip) {
	if w.seed%2 == 0 {
		w.pool = newPoolRun(w, poolForm)
	}
	s := &schedule{rng: rand.New(rand.NewPCG(w.seed, 7))}
	for range 7 {
		trips = append(trips, s.drawTrip(s.between(lease, 2*quorumWait)))
	}
	if w.seed%5 == 0 {
		trips = append(trips, s.drawTrip(s.between(time.Minute, 5*time.Minute)))
	}
	return trips
}

func (s *schedule) drawTrip(gap time.Duration) trip {
	oneIn := func(n int) bool { return s.rng.IntN(n) == 0 }
	t := trip{gap: gap, sleeps: oneIn(2), isDelegated: oneIn(3), snapshots: oneIn(4), rivalAfter: s.between(0, gap)}
	switch s.rng.IntN(6) {
	case 0:
	case 1:
		t.writesShared = true
	default:
		t.writesShared = oneIn(3)
		t.takesLock = oneIn(3)
		if !t.takesLock || oneIn(2) {
			t.meddles = pick(s.rng, meddlings)
		}
	}
	switch k := s.rng.IntN(12); {
	case k < 4:
		t.upset = pick(s.rng, upsets)
	case k < 6:
		t.meetsReturn = t.hasRival()
	case k < 7:
		t.flaps = true
		t.gap += 2 * quorumWait
	}
	return t
}

// scriptTrips runs trips as a seed, and demands that they reach some events.
func scriptTrips(t *testing.T, trips []trip, events ...event) {
	out := form{trips: func(*world) []trip { return trips }}.runSeed(t, 1)
	if len(out.Failed) > 0 {
		t.Fatalf("%s\nthe last of what was done:\n%s", strings.Join(out.Failed, "\n"),
			strings.Join(out.trace[max(0, len(out.trace)-60):], "\n"))
	}
	for _, e := range events {
		if out.Events[e] == 0 {
			t.Errorf("no %s: %v", e, out.Events)
		}
	}
}

// TestEachEndOfAGap has a gap that costs nothing, a lapse, a fence that spares the file lock, and one that does not.
func TestEachEndOfAGap(t *testing.T) {
	const gap, rivalAfter = lease + 2*time.Second, lease + time.Second
	scriptTrips(t, []trip{
		{gap: quorumWait - returnMax, snapshots: true},
		{gap: gap, writesShared: true, rivalAfter: rivalAfter},
		{gap: gap, meddles: rewritesFiles},
		{gap: gap, meddles: removesFolder, takesLock: true, sleeps: true, rivalAfter: rivalAfter},
		{gap: gap, takesLock: true, isDelegated: true},
	}, sessionWentOn, sessionLapsed, sessionFenced, rescuedWhole, rivalTimed, choreRefused)
}

// TestReturnsAtTheLastMoment races returns with fences and with lapses.
func TestReturnsAtTheLastMoment(t *testing.T) {
	tier.Long(t)
	var trips []trip
	for range 15 {
		trips = append(trips, trip{gap: lease + time.Second, meetsReturn: true, writesShared: true},
			trip{gap: lease + time.Second, meetsReturn: true, meddles: rewritesFiles})
	}
	scriptTrips(t, trips, returnWon, returnLost)
}

// TestEachUpset has each upset with a fence and with a lapse.
func TestEachUpset(t *testing.T) {
	tier.Long(t)
	var trips []trip
	for _, u := range upsets {
		plain := trip{gap: 2 * lease, rivalAfter: lease + time.Second, upset: u}
		fenced, lapsed := plain, plain
		fenced.meddles = removesFiles
		lapsed.writesShared = true
		trips = append(trips, fenced, lapsed)
	}
	scriptTrips(t, trips, rescueInterrupted)
}

func TestComingAndGoingForAnHour(t *testing.T) {
	tier.Long(t)
	scriptTrips(t, []trip{{gap: time.Hour, flaps: true, meddles: readsFiles}}, cameAndWent, rescuedWhole)
}

// TestADayAway lets a day pass on the laptop. The cluster goes through only its first minutes, after which nothing
// happens until away.FenceAfter. Each virtual hour of a cluster takes half a minute.
func TestADayAway(t *testing.T) {
	tier.Long(t)
	const gap = away.LapseAfter + time.Minute
	scriptTrips(t, []trip{{gap: gap, skipped: 24*time.Hour - gap, sleeps: true}}, sessionLapsed)
}
