package lockserver

import (
	"context"
	stderrors "errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
)

const (
	// blockerFresh is how long the leader's word on a blocker counts. Each report renews it.
	blockerFresh = 3 * time.Second
	// longWait is the time after which a wait for a lock is logged.
	longWait = 3 * time.Second
)

// clerkReport is the state behind a clerk's reports to the leader. SessionClerk.mu guards it.
type clerkReport struct {
	source    lockstate.Source // nil until SetReportSource
	opened    time.Time
	sent      time.Time
	requested []LockID // since the last report, up to lockstate.WantsMax
	waits     map[LockID]*lockWait
}

// lockWait is shared by the calls that wait for one lock.
type lockWait struct {
	calls   int
	since   time.Time
	blocker lockstate.Client
	named   time.Time // when the leader last named the blocker
	logged  bool
}

// SetReportSource makes the session report its usage to the leader, for operators.
func (c *SessionClerk) SetReportSource(s lockstate.Source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.source = s
}

func (r *clerkReport) noteRequest(id LockID) {
	if len(r.requested) < lockstate.WantsMax && !slices.Contains(r.requested, id) {
		r.requested = append(r.requested, id)
	}
}

func (r *clerkReport) beginWait(id LockID) {
	w := r.waits[id]
	if w == nil {
		w = &lockWait{since: time.Now()}
		r.waits[id] = w
	}
	w.calls++
}

func (r *clerkReport) endWait(id LockID) {
	if r.waits[id].calls--; r.waits[id].calls == 0 {
		delete(r.waits, id)
	}
}

// wanted returns the locks of the next report: the longest waits, and then the recent requests.
func (r *clerkReport) wanted() []LockID {
	ids := slices.AppendSeq(make([]LockID, 0, len(r.waits)+len(r.requested)), maps.Keys(r.waits))
	slices.SortFunc(ids, func(a, b LockID) int { return r.waits[a].since.Compare(r.waits[b].since) })
	for _, id := range r.requested {
		if r.waits[id] == nil {
			ids = append(ids, id)
		}
	}
	r.requested = r.requested[:0]
	return ids[:min(len(ids), lockstate.WantsMax)]
}

// nextReport returns the report to send with a keep-alive, or nil if none is due.
func (c *SessionClerk) nextReport(now time.Time) *lockstate.Report {
	c.mu.Lock()
	if now.Sub(c.report.sent) < lockstate.ReportInterval {
		c.mu.Unlock()
		return nil
	}
	c.report.sent = now
	ids, source, opened := c.report.wanted(), c.report.source, c.report.opened
	c.mu.Unlock()

	report := &lockstate.Report{Transferring: c.o.Link.Busy()}
	for _, id := range ids {
		want := lockstate.Want{Lock: uint64(id)}
		if source != nil && !id.Fixed() {
			want.Entry = source.Locate(uint64(id))
		}
		report.Wants = append(report.Wants, want)
	}
	if source != nil {
		usage := source.Usage()
		usage.Uptime = now.Sub(opened)
		report.Usage = &usage
	}
	return report
}

// noteBlockersLocked records whom the waiting calls wait for. It returns the long waits that are not logged yet.
func (c *SessionClerk) noteBlockersLocked(blockers []lockstate.Blocker) (long []lockstate.Blocker) {
	for _, b := range blockers {
		w := c.report.waits[LockID(b.Lock)]
		if w == nil {
			continue
		}
		w.blocker, w.named = b.Client, time.Now()
		if !w.logged && time.Since(w.since) >= longWait {
			w.logged = true
			long = append(long, b)
		}
	}
	return long
}

func (c *SessionClerk) logLongWaits(long []lockstate.Blocker) {
	for _, b := range long {
		c.o.Logger.Warn("a call is waiting for another session's lock; see dfs lock ls", "lock", describe(LockID(b.Lock)),
			"holder", b.ID, "holder_name", b.Name, "holder_state", b.State)
	}
}

// waitErrorLocked explains a wait for id that ctx has ended. begun is the start of the wait on the clerk's clock.
// The error has a lockstate.WaitError only if the leader has shown since then that the cluster works.
func (c *SessionClerk) waitErrorLocked(ctx context.Context, id LockID, begun time.Duration) error {
	kind := errors.KindOf(ctx.Err())
	cause := &lockstate.WaitError{Lock: describe(id), Cause: ctx.Err()}
	if w := c.report.waits[id]; time.Since(w.named) < blockerFresh {
		blocker := w.blocker
		cause.Blocker = &blocker
	}
	renewalSent := time.Duration(c.leaseEnd.Load()) - c.ttl + margin(c.ttl)
	if kind == errors.KindTimeout && c.LeaseLeft() > 0 && (cause.Blocker != nil || renewalSent > begun) {
		return errors.New(kind, "%w", cause)
	}
	return c.unreachedLocked(ctx, cause.Lock)
}

// unreachedLocked is the error of a wait that ctx has ended. It says why the clerk has no connection, if it has none.
func (c *SessionClerk) unreachedLocked(ctx context.Context, what string) error {
	kind := errors.KindOf(ctx.Err())
	if refusal := new(errors.Refusal); stderrors.As(c.connectErr, &refusal) {
		return errors.New(kind, "waiting for %s: %w", what, refusal)
	}
	if c.connectErr != nil {
		return errors.New(kind, "waiting for %s: %w; the last connection failed: %v", what, ctx.Err(), c.connectErr)
	}
	return errors.New(kind, "waiting for %s: %w", what, ctx.Err())
}

// describe names a lock for people.
func describe(id LockID) string {
	switch kind, inode := classify(id); kind {
	case lockstate.KindRename:
		return "the lock for moving directories"
	case lockstate.KindOrphans:
		return fmt.Sprintf("the lock on the orphan list of session %d", id-LockOrphans)
	default:
		return fmt.Sprintf("the lock on inode %d", inode)
	}
}

func classify(id LockID) (kind lockstate.Kind, inode uint64) {
	switch {
	case id >= LockOrphans:
		return lockstate.KindOrphans, 0
	case id.Fixed():
		return lockstate.KindRename, 0
	}
	return lockstate.KindInode, uint64(id)
}
