package wal

import "time"

const (
	// gatherTimeMax bounds the delay of a flush, which is otherwise the duration of the last commit.
	gatherTimeMax = 10 * time.Millisecond
	// gatherPauseMax bounds the commits that go without a delay after a delay has brought nothing.
	gatherPauseMax = 64
)

// gatherer delays a flush briefly, so that tasks that flush in a loop share one commit.
//
// Without a delay such tasks form two groups. The commit of one group starts just before the other group's tasks
// return, so every flush takes two commits. A lone task is never delayed. A gatherer has no lock of its own.
type gatherer struct {
	waiting  int       // Flush calls that wait for the running transaction
	expected int       // the value of waiting that ends the delay
	enough   int       // the value of waiting from which the delay has paid
	until    time.Time // the end of the delay; zero: none

	pause, skip int // the length of the last pause, and what is left of it, in commits
}

// committed starts a delay after a commit that took so long and released that many Flush calls.
func (g *gatherer) committed(released int, took time.Duration, now time.Time) {
	switch {
	case released == 0 || released+g.waiting < 2:
	case g.skip > 0:
		g.skip--
	default:
		g.expected, g.enough = g.waiting+released, g.waiting+released-released/4
		g.until = now.Add(min(took, gatherTimeMax))
	}
}

// delay returns how much longer the running transaction should stay open, or at most 0.
func (g *gatherer) delay(now time.Time) time.Duration {
	if g.until.IsZero() || g.waiting >= g.expected {
		return 0
	}
	return g.until.Sub(now)
}

// sealed ends the delay, and returns the number of Flush calls that wait for the new record.
func (g *gatherer) sealed() (waiters int) {
	switch {
	case g.until.IsZero():
	case g.waiting >= g.enough:
		g.pause = 0
	default:
		g.pause = min(2*g.pause+1, gatherPauseMax)
		g.skip = g.pause
	}
	waiters, g.waiting, g.until = g.waiting, 0, time.Time{}
	return waiters
}
