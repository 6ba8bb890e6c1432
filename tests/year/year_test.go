package year

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

const (
	kib = 1 << 10
	mib = 1 << 20

	// patience bounds each wait.
	patience = 3 * time.Minute
	// fullPercentMin is the least Use% that df may show on any evening.
	fullPercentMin = 85
)

func TestMain(m *testing.M) { harness.Main(m) }

// year is one run of the test.
type year struct {
	*site
	files    *files
	programs *programs
	nights   *nights
	faults   *faults
	operator *operator
	days     []sample
}

func TestYear(test *testing.T) {
	tier.Long(test)
	end := time.Now().Add(soak.Time()) // only a soak goes beyond daysMin
	t := newReporter(test, tier.Seed(test))
	s := newSite(t, calendar{parityDay: chooseParityDay(test)})
	defer t.recordState(s)

	y := newYear(s, rand.New(rand.NewPCG(t.seed, 0)))
	for day := 0; day < s.daysMin() || time.Now().Before(end); day++ {
		t.when = fmt.Sprintf("on day %d (%s)", day, s.eventOf(day))
		y.live(day)
	}

	t.when = fmt.Sprintf("in the checks after %d days", len(y.days))
	y.operator.visit()
	soak.Figures(t, "%d days, %d calls refused with ENOSPC; the operator's steps: %v",
		len(y.days), y.files.refusals.Load(), y.operator.steps)
	compareQuarters(t, y.days)
	y.await(y.checkStoreDisks)
	if s.parityDay != never {
		y.await(y.checkLayouts)
	}
	y.checkData()
	y.removeEverything()
	y.checkProcesses()
	if s.parityDay != never && soak.Time() > 0 {
		y.restoreElsewhere()
	}
	if y.files.refusals.Load() == 0 {
		tier.MissedEvent(t, "the cluster has never run out of space")
	}
}

func newYear(s *site, random *rand.Rand) *year {
	y := &year{site: s, files: newFiles(s), faults: newFaults(s, fork(random))}
	y.programs = newPrograms(y.files, random)
	y.nights = newNights(y.files)
	y.operator = &operator{site: s, nights: y.nights, photos: y.programs.photos, steps: map[string]int{}}
	return y
}

// live runs one day.
func (y *year) live(day int) {
	began := time.Now()
	if y.eventOf(day) != holiday {
		y.operator.visit()
		if y.nights.undoMishap(day) {
			y.operator.steps["restore a photo"]++
		}
	}
	morning := time.Since(began)

	if day == y.parityDay {
		y.beginConversion()
	}
	y.work(day)
	if day == y.parityDay {
		y.endConversion()
	}
	df := harness.DF(y.t, y.desk.Dir)
	fullPercent := 100 * df.Used / (df.Used + df.Avail)
	if fullPercent < fullPercentMin {
		y.t.Fatalf("the cluster is only %d%% full", fullPercent)
	}
	evening := time.Since(began)

	y.nights.run(day)
	y.checkProcesses()
	took := time.Since(began)
	measured := y.measure(took)
	y.days = append(y.days, measured)
	y.t.Logf("day %d (%s): %.1f+%.1f+%.1f s, %d%% full, store %.0f MiB, %.0f segments, %d ENOSPC so far",
		day, y.eventOf(day), morning.Seconds(), (evening - morning).Seconds(), (took - evening).Seconds(),
		fullPercent, measured.storeMiB, measured.segments, y.files.refusals.Load())
}

// work runs the programs side by side, under the day's fault.
func (y *year) work(day int) {
	jobs := y.programs.jobs()
	results := make(chan error, len(jobs))
	for _, job := range jobs {
		go func() { results <- job(day) }()
	}
	y.faults.strike(day)
	timeout := time.After(patience)
	for range jobs {
		select {
		case err := <-results:
			must(y.t, unlessRefused(err))
		case <-timeout:
			tier.Inconclusive(y.t, patience, "a program has not finished its day's work in %v", patience)
		}
	}
}

// fork returns a generator for another goroutine.
func fork(random *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(random.Uint64(), 0)) }

var must = expect.NoError
