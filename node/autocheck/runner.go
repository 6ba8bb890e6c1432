// Package autocheck runs compare and fsck on a schedule while its node leads, and serves a member's part in a comparison.
//
// The schedule, the results and the position of a comparison are in the catalog. So a new leader goes on where the old
// one stopped, and a check that fell due while the cluster was off runs after its start. An attempt is recorded as a
// setback before it begins, so one that takes its node down is retried only after a pause.
//
// The checks open no session, take no lock and ask no mount to flush. They change only a replica that is outvoted.
package autocheck

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/chans"
	"dfs/internal/base/escape"
	"dfs/internal/base/pace"
	"dfs/internal/client/checkrecord"
	"dfs/internal/client/compare"
	"dfs/node/catalog"
)

const (
	// pollInterval is the time between two looks at the clock. A timer would miss a suspend or a step of the clock.
	pollInterval = time.Minute
	// firstDueAfter is how long a node leads before it dates a cluster's first check. It has set its clock by then.
	firstDueAfter = 10 * time.Minute
)

// Replica is the part of raftstore.Node that a Runner uses.
type Replica interface {
	catalog.Viewer
	catalog.Proposer
}

// Pool describes the pool to a Runner. It is asked only while the pool's feature is active.
type Pool interface {
	// Blocks returns the used and the available space.
	Blocks(ctx context.Context) (used, available uint64, err error)
	// IsWhole reports whether all data has all its copies on disks that work.
	IsWhole() bool
}

// Options says what a Runner works with.
type Options struct {
	Replica Replica
	Pool    Pool
	// WithMembers calls f with all members, or fails if one does not reply.
	WithMembers func(ctx context.Context, f func([]compare.Member) error) error
	// Fsck checks a snapshot on this node.
	Fsck func(context.Context, blockstore.View, *pace.Pacer) (*fsck.Report, error)
	Log  *slog.Logger
}

// Runner runs the checks. It is safe for concurrent use.
type Runner struct {
	Options
	wake         chan struct{}
	usesSnapshot atomic.Bool

	mu        sync.Mutex
	interrupt context.CancelFunc // ends the running checks
}

// New returns a Runner that starts nothing before Run.
func New(opt Options) *Runner {
	return &Runner{Options: opt, wake: make(chan struct{}, 1), interrupt: func() {}}
}

// check is fsck or compare.
type check struct {
	name     string
	attempts func(*checkrecord.Record) *checkrecord.Attempts
	// run records its result.
	run func(context.Context, checkrecord.Record) error
}

// checks has compare first, so that fsck reads a repaired replica.
func (r *Runner) checks() []check {
	return []check{
		{"compare", func(record *checkrecord.Record) *checkrecord.Attempts { return &record.Compare.Attempts }, r.runCompare},
		{"fsck", func(record *checkrecord.Record) *checkrecord.Attempts { return &record.Fsck.Attempts }, r.runFsck},
	}
}

// Run follows the schedule until ctx ends. It is work for leading.Run.
func (r *Runner) Run(ctx context.Context) {
	for began := time.Now(); ; {
		pause := pollInterval
		if record, err := In(r.Replica); err == nil && !record.Schedule.Off() {
			pause = min(pause, checkrecord.JobOf(record.Schedule).Every())
			if record.Fsck.Due.IsZero() && time.Since(began) >= firstDueAfter {
				_ = r.update(ctx, dateFirstChecks) // the next round tries again
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-time.After(pause):
		}
		r.runDue(ctx)
	}
}

// dateFirstChecks leaves a new or upgraded cluster alone for a day.
func dateFirstChecks(record *checkrecord.Record) {
	if record.Fsck.Due.IsZero() {
		reschedule(record, record.Schedule, time.Now().Add(24*time.Hour))
	}
}

// reschedule starts a schedule at a time, and keeps the results.
func reschedule(record *checkrecord.Record, s checkrecord.Schedule, start time.Time) {
	var first checkrecord.Attempts
	if !s.Off() {
		first.Due = checkrecord.JobOf(s).FirstDue(start)
	}
	record.Schedule = s
	record.Fsck.Attempts, record.Compare.Attempts = first, first
}

// setSchedule interrupts the running checks. It also replaces an unreadable record.
func (r *Runner) setSchedule(ctx context.Context, s checkrecord.Schedule) error {
	if err := s.Validate(); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.interrupt()
	defer chans.Wake(r.wake)
	if discard := recordKind.DiscardOps(r.Replica, ""); discard != nil {
		if err := catalog.Commit(ctx, r.Replica, discard...); err != nil {
			return err
		}
	}
	return r.update(ctx, func(record *checkrecord.Record) { reschedule(record, s, time.Now()) })
}

func (r *Runner) runDue(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.mu.Lock()
	r.interrupt = cancel
	r.mu.Unlock()
	for _, c := range r.checks() {
		record, err := In(r.Replica)
		if err != nil || !c.attempts(&record).ShouldRun(record.Schedule, time.Now()) {
			continue // status reports an unreadable record
		}
		if err := r.attempt(ctx, c, record); err != nil && ctx.Err() == nil {
			r.Log.Warn("cannot record a scheduled check", "check", c.name, "error", err)
		}
	}
}

// attempt runs a check. It returns only the errors that it cannot record.
func (r *Runner) attempt(ctx context.Context, c check, before checkrecord.Record) error {
	err := r.update(ctx, func(record *checkrecord.Record) {
		a := c.attempts(record)
		*a = checkrecord.Attempts{Due: a.Due, Attempted: time.Now(), Setbacks: a.Setbacks + 1, Unfinished: a.Unfinished + 1,
			Error: a.Error}
	})
	if err != nil {
		return err
	}
	var reason string
	failure := c.run(ctx, before)
	if failure != nil {
		reason = shortLine(failure.Error())
		r.Log.Info("a scheduled check is postponed", "check", c.name, "reason", reason)
	} else {
		r.Log.Info("a scheduled check has ended", "check", c.name)
	}
	return r.update(ctx, func(record *checkrecord.Record) {
		a := c.attempts(record)
		if failure == nil {
			*a = checkrecord.Attempts{Due: a.NextDue(before.Schedule, time.Now())}
		}
		a.Attempted = time.Now()
		a.Unfinished = 0
		a.Error = reason
	})
}

// shortLine fits a text into the record.
func shortLine(text string) string { return fmt.Sprintf("%.500s", escape.FirstLine(text)) }
