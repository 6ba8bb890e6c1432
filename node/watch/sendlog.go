package watch

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"dfs/admin"
	"dfs/node/observe/notify"
)

const (
	day = 24 * time.Hour
	// calmMax bounds the time for which a problem that keeps returning must be gone.
	calmMax = 6 * time.Hour
	// relapsesMax takes the shortest delay, a second, beyond calmMax.
	relapsesMax = 8
	// problemsMax bounds the problems of a reading. A send log holds twice as many, which fits into a catalog entry.
	problemsMax = 40
)

// problem identifies one condition of a status. It is a hash, so that a send log's size is bounded.
type problem string

func problemOf(w admin.Warning) problem {
	return problem(fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q%q%q", w.Kind, w.Node, w.Subject))))
}

// problemsOf lists what is wrong in s, the most urgent first.
func problemsOf(s *admin.Status) (list []problem) {
	if s.Verdict != admin.Healthy {
		list = append(list, problem(s.Verdict))
	}
	if s.Full {
		list = append(list, "full")
	}
	for _, w := range slices.Concat(s.Faults, s.Warnings) {
		if w.Kind != admin.FaultCopies { // the consequence of another fault, and the verdict covers it
			list = append(list, problemOf(w))
		}
	}
	return list[:min(len(list), problemsMax)]
}

// sendLog is what a target has been told. The JSON form is stored.
type sendLog struct {
	Revision uint64              `json:"revision"` // rises with each change
	Problems map[problem]episode `json:"problems,omitempty"`
	Alarmed  bool                `json:"alarmed,omitempty"` // the last message was about a problem
	Sent     time.Time           `json:"sent,omitzero"`
	Error    string              `json:"error,omitempty"` // of the last delivery
	Unlocks  []toldUnlock        `json:"unlocks,omitempty"`
	// MassChange has yet to be told.
	MassChange *notify.MassChange `json:"mass_change,omitempty"`
}

// episode is a problem that was reported. It is forgotten a day after its end.
type episode struct {
	Relapses uint8     `json:"relapses,omitempty"`
	Ended    time.Time `json:"ended,omitzero"`
}

// calm is how long the problem must be gone to count as ended. It quadruples with each relapse.
func (e episode) calm(after time.Duration) time.Duration {
	return min(after<<(2*min(e.Relapses, relapsesMax)), calmMax)
}

func (l *sendLog) isOpen(p problem) bool {
	e, known := l.Problems[p]
	return known && e.Ended.IsZero()
}

// tracker decides from a series of readings when a message is due.
type tracker struct {
	sendLog
	present map[problem]time.Time // since when
	absent  map[problem]time.Time // since when; of open problems
}

// observe takes a reading. If that is partial, a problem that it lacks may still exist.
func (t *tracker) observe(problems []problem, partial bool, now time.Time) {
	present, absent := map[problem]time.Time{}, map[problem]time.Time{}
	if partial {
		maps.Copy(present, t.present)
	}
	since := func(times map[problem]time.Time, p problem) time.Time {
		if at, ok := times[p]; ok {
			return at
		}
		return now
	}
	for _, p := range problems {
		present[p] = since(t.present, p)
	}
	for p := range t.Problems {
		if _, is := present[p]; !is && !partial && t.isOpen(p) {
			absent[p] = since(t.absent, p)
		}
	}
	t.present, t.absent = present, absent
}

// expire ends the problems that have been gone for long enough.
func (t *tracker) expire(after time.Duration, now time.Time) {
	for p, since := range t.absent {
		if e := t.Problems[p]; t.isOpen(p) && now.Sub(since) >= e.calm(after) {
			e.Ended = now
			t.Problems[p] = e
			t.Revision++
		}
	}
}

// due returns the message to send for the last reading's problems, or "". A failed delivery is repeated with the state
// of the moment, until one succeeds.
func (t *tracker) due(problems []problem, after time.Duration, now time.Time) notify.Event {
	isNews := func(p problem) bool { return !t.isOpen(p) && now.Sub(t.present[p]) >= after }
	anyOpen := slices.ContainsFunc(slices.Collect(maps.Keys(t.Problems)), t.isOpen)
	switch {
	case slices.ContainsFunc(problems, isNews):
		return notify.Problem
	case slices.ContainsFunc(problems, t.isOpen) && (now.Sub(t.Sent).Abs() >= day || t.Error != ""):
		return notify.Reminder
	case len(problems) == 0 && !anyOpen && (t.Alarmed || t.Error != ""):
		return notify.Resolved
	}
	return ""
}

// told records a message that has named these problems.
func (l *sendLog) told(problems []problem, now time.Time) {
	crowded := len(l.Problems) > problemsMax
	episodes := map[problem]episode{}
	for p, e := range l.Problems {
		if (e.Ended.IsZero() || now.Sub(e.Ended) < day) && (!crowded || slices.Contains(problems, p)) {
			episodes[p] = e
		}
	}
	for _, p := range problems {
		e := episodes[p]
		if !e.Ended.IsZero() {
			e = episode{Relapses: min(e.Relapses, relapsesMax) + 1}
		}
		episodes[p] = e
	}
	*l = sendLog{Revision: l.Revision + 1, Problems: episodes, Alarmed: len(problems) > 0, Sent: now, Unlocks: l.Unlocks,
		MassChange: l.MassChange}
}

// toldMassChange records a message about c. A later change may be waiting by now.
func (l *sendLog) toldMassChange(c *notify.MassChange) {
	if l.MassChange != nil && l.MassChange.Time.Equal(c.Time) {
		l.MassChange = nil
		l.Revision++
	}
}

// setError records the outcome of a delivery. It keeps the first error of a series, whose texts differ in port numbers.
func (l *sendLog) setError(err error) {
	if (err != nil) == (l.Error != "") {
		return
	}
	l.Revision++
	if l.Error = ""; err != nil {
		l.Error = err.Error()
	}
}
