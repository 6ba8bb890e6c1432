package backupjob

import (
	"testing"
	"time"
	_ "time/tzdata"

	"dfs/tests/support/golden"
	"dfs/tests/support/jsonfuzz"
)

var (
	night   = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	nightly = Job{Name: "nightly", Target: "/r", EverySeconds: 86400, At: "03:00",
		Keep: Retention{1, 2, 3, 4, 5}, BytesPerSecond: 1 << 20, ID: "ID", Node: "a", Due: night}
)

func TestNextDue(t *testing.T) {
	plain := nightly
	plain.At = ""
	for late, want := range map[time.Duration]time.Duration{-time.Hour: 0, 0: day, 5 * time.Hour: day, 9*day + 1: 10 * day} {
		for _, j := range []Job{nightly, plain} {
			if got := j.NextDue(night.Add(late)).Sub(night); got != want || j.ShouldRun(night.Add(late)) != (late >= 0) {
				t.Errorf("at %q, %v late: the next is due after %v, want %v", j.At, late, got, want)
			}
		}
	}
	if now := night.Add(-100 * day); !nightly.ShouldRun(now) || nightly.NextDue(now).Sub(now) != day {
		t.Error("a clock that was ahead suspends the job")
	}
}

func TestOneRunADayThroughSummerTime(t *testing.T) {
	for name, at := range map[string]string{"Europe/Berlin": "02:30", "America/Santiago": "00:00"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		j := nightly
		j.At = at
		j.Due = j.FirstDue(night.In(zone))
		for range 365 {
			next := j.NextDue(j.Due.Add(time.Minute))
			if (next.Sub(j.Due) - day).Abs() > time.Hour {
				t.Fatalf("%v follows %v", next, j.Due)
			}
			j.Due = next
		}
		if j.Due.Format(atLayout) != at {
			t.Errorf("the schedule has drifted to %v", j.Due)
		}
	}
}

func TestRetries(t *testing.T) {
	for setbacks, pause := range map[int]time.Duration{1: 5 * time.Minute, 3: 15 * time.Minute, 500: time.Hour} {
		j := nightly
		if j.Setbacks, j.Attempted = setbacks, night; j.ShouldRun(night.Add(pause-1)) || !j.ShouldRun(night.Add(pause)) {
			t.Errorf("the pause after %d setbacks is not %v", setbacks, pause)
		}
	}
}

func example() []byte {
	j := nightly
	j.Recipients, j.Repositories, j.Error, j.Damage = "00", []string{"0123abcd"}, "error", "damage"
	j.Attempted, j.LastGood, j.Setbacks = night, night, 1
	m, _ := j.Encode()
	return m.GetDocument()
}

func TestGolden(t *testing.T) { golden.Check(t, "job-v1.hex", example()) }

func FuzzDecode(f *testing.F) {
	jsonfuzz.Run(f, func(t *testing.T, b []byte) {
		if j, err := Decode(b); err == nil && !j.NextDue(night).After(night) {
			t.Errorf("%+v is due in the past", j)
		}
	}, example())
}
