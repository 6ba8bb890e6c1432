// Package shutdown keeps a cluster working for its mounts while all its machines shut down together.
//
// A node whose machine shuts down stops at once if the voters that stay on are a majority. Otherwise it waits for the
// mounts to end. Each node reports its Stage before it asks for those of the others. So of two nodes that stop at the
// same moment, at least one knows that it cannot count on the other.
package shutdown

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"dfs/internal/base/retry"
)

const (
	// mountsWait is how long mounts get once no member is in the stage Begun. A desktop that stays on costs that long.
	mountsWait = 15 * time.Second
	// waitMax bounds the whole wait. It covers the 90 s that systemd gives a service to stop.
	waitMax = 2 * time.Minute
	// surveyInterval is the time between two rounds of questions to the members.
	surveyInterval = 250 * time.Millisecond
)

// Stage says how far a machine's shutdown is.
type Stage string

// The stages, in their order.
const (
	None    Stage = ""
	Begun   Stage = "begun"   // the machine's programs and mounts are stopping
	Waiting Stage = "waiting" // they have stopped, and the node is next
)

// Machine is the machine of a node. A nil Machine never shuts down.
type Machine struct {
	shuttingDown func() bool
	waiting      atomic.Bool
}

// NewMachine returns a Machine that calls shuttingDown whenever it needs its stage.
func NewMachine(shuttingDown func() bool) *Machine { return &Machine{shuttingDown: shuttingDown} }

// Stage returns what the node reports to the others.
func (m *Machine) Stage() Stage {
	switch {
	case m == nil || !m.shuttingDown():
		return None
	case m.waiting.Load():
		return Waiting
	}
	return Begun
}

// report is what a survey has found out about one member.
type report struct {
	voter   bool
	replied bool
	ready   bool // it has caught up
	stage   Stage
	leads   bool     // it has listed the sessions
	mounts  []string // the names of its thin mounts, and from the leader those of all full mounts
}

// survey has a report for each member, this node included.
type survey []report

func (s survey) hasMajority(counts func(report) bool) bool {
	voters, counted := 0, 0
	for _, r := range s {
		if r.voter {
			voters++
		}
		if r.voter && counts(r) {
			counted++
		}
	}
	return 2*counted > voters
}

func (s survey) mounts() (names []string) {
	for _, r := range s {
		names = append(names, r.mounts...)
	}
	return names
}

// isWorthWaiting reports whether a mount may lose the cluster if the nodes that shut down stop now.
func (s survey) isWorthWaiting() bool {
	staysUp := s.hasMajority(func(r report) bool { return r.ready && r.stage == None })
	isDown := !s.hasMajority(func(r report) bool { return r.replied })
	if staysUp || isDown {
		return false
	}
	knowsMounts := slices.ContainsFunc(s, func(r report) bool { return r.leads })
	return !knowsMounts || len(s.mounts()) > 0
}

func await(ctx context.Context, ask func() survey, log *slog.Logger) {
	began := time.Now()
	lastBegun := began
	s := ask()
	if s.isWorthWaiting() {
		log.Info("the cluster is shutting down: waiting for its mounts to end", "mounts", s.mounts())
	}
	for ; s.isWorthWaiting(); s = ask() {
		if slices.ContainsFunc(s, func(r report) bool { return r.stage == Begun }) {
			lastBegun = time.Now()
		}
		isOverdue := time.Since(lastBegun) >= mountsWait || time.Since(began) >= waitMax
		if isOverdue || retry.Sleep(ctx, surveyInterval) != nil {
			log.Warn("stopping although mounts may still use the cluster", "mounts", s.mounts())
			return
		}
	}
}
