package mounting

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

// syncCase describes a file server by the times at which things end, and says what a sync does with it.
type syncCase struct {
	flushEnds, contactEnds, sendingEnds, callerLeaves time.Duration
	isDeadlocked, awaitsRescue                        bool

	takes        time.Duration
	fails, saves bool
}

type syncCaseServer struct {
	syncCase
	began      time.Time
	unlocked   chan struct{}
	hasSaved   atomic.Bool
	hasTrimmed atomic.Bool
}

func (*syncCaseServer) WriteBackMappings(context.Context) error { return nil }
func (*syncCaseServer) ReportLoss(func() bool) error            { return nil }
func (s *syncCaseServer) isSending() bool                       { return time.Since(s.began) < s.sendingEnds }

func (s *syncCaseServer) FlushMount(ctx context.Context) error {
	if s.isDeadlocked {
		<-s.unlocked
	}
	return retry.Sleep(ctx, s.flushEnds)
}

func (s *syncCaseServer) UpdateCopy() away.CopyState {
	s.hasSaved.Store(true)
	return away.CopyState{}
}

func (s *syncCaseServer) TrimCopy(context.Context) { s.hasTrimmed.Store(true) }

func (s *syncCaseServer) unsaved() away.Unsaved {
	u := away.Unsaved{Sending: s.isSending(), InContact: time.Since(s.began) < s.contactEnds}
	if s.awaitsRescue {
		u.Rescue.Waiting.Count = 1
	}
	return u
}

func TestSyncOrSave(t *testing.T) {
	const never, quorumWait = time.Hour, time.Minute
	for name, c := range map[string]syncCase{
		"an election":     {flushEnds: 3 * time.Second, takes: 3 * time.Second},
		"a disk spins up": {flushEnds: 30 * time.Second, contactEnds: never, takes: 30 * time.Second},
		"a slow link":     {flushEnds: 3 * quorumWait, sendingEnds: never, takes: 3 * quorumWait},
		"no node answers": {flushEnds: never, takes: saveAfter, fails: true, saves: true},
		"the link goes":   {flushEnds: never, contactEnds: time.Second, takes: time.Second + saveAfter, fails: true, saves: true},
		"a rescue is due": {awaitsRescue: true, saves: true},
		"a deadlock":      {isDeadlocked: true, contactEnds: never, takes: quorumWait + syncMargin, fails: true},
		"a deadlock before a sleep": {isDeadlocked: true, contactEnds: never, callerLeaves: time.Second,
			takes: time.Second, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &syncCaseServer{syncCase: c, began: time.Now(), unlocked: make(chan struct{})}
			defer close(server.unlocked)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.callerLeaves > 0 {
				time.AfterFunc(c.callerLeaves, cancel)
			}
			err := newSyncer(server, server.isSending, quorumWait).syncOrSave(ctx, nil)
			took := time.Since(server.began).Round(time.Second)
			if took != c.takes || (err != nil) != c.fails || server.hasSaved.Load() != c.saves {
				t.Errorf("%s: the sync took %v, saved: %v, error: %v", name, took, server.hasSaved.Load(), err)
			}
			if err == nil && !server.hasTrimmed.Load() {
				t.Errorf("%s: the sync has left the provisional copy alone", name)
			}
		})
	}
}
