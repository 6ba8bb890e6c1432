package fs

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// startingSession returns a session that Attach has begun, and a channel with each report of its end.
func startingSession(t *testing.T, unsentDir string) (*session, chan error) {
	w := newWorld(t, 1<<10)
	ends := make(chan error, 8)
	unsent := &away.UnsentOptions{SaveTo: unsentDir, Cluster: func() string { return "home" }}
	s := expect.Value(New(Options{CacheBlocks: 1024, SessionEnded: func(cause error) { ends <- cause },
		Rescue: &away.RescueOptions{Unsent: unsent}}))
	store := w.disk.Open()
	log := expect.Value(wal.NewWriter(store, wal.Options{}))
	ss, _, err := s.begin(Backend{Store: store, Clerk: w.locks.NewClerk(store, s), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ss.stop(errClosed())
		_ = log.Close()
		store.Close()
	})
	want(t, "format", ss.format(ctx), 0)
	return ss, ends
}

// abilities are the columns of the table at sessionState.
type abilities struct{ takesCalls, commits, answersRevokes bool }

func abilitiesOf(ss *session) abilities {
	commitErr := ss.nodes.do1(ctx, exclusive(uint64(RootIno)), func(n *node) error {
		t := ss.newTx()
		defer t.done()
		t.edit(n)
		return t.commit(ctx)
	})
	_, _, revokeErr := ss.s.Revoke(lockserver.LockRename, lockserver.None)
	return abilities{takesCalls: ss.s.Live(), commits: commitErr == nil, answersRevokes: revokeErr == nil}
}

func TestSessionTransitions(t *testing.T) {
	events := map[string]func(*testing.T, *session){
		"publish": func(_ *testing.T, ss *session) { ss.s.publish(ss) },
		"lapse":   func(t *testing.T, ss *session) { want(t, "flushLapsed", ss.flushLapsed(ctx), 0) },
		"close":   func(t *testing.T, ss *session) { want(t, "Close", ss.s.Close(ctx), 0) },
		"save":    func(_ *testing.T, ss *session) { serverRescue{ss.s}.SaveUnsent() },
		"end":     func(_ *testing.T, ss *session) { ss.s.SessionEnded(nil) },
	}
	dir := t.TempDir()
	for _, c := range []struct {
		state   sessionState
		can     abilities
		scripts []string
	}{
		{stateStarting, abilities{commits: true, answersRevokes: true}, []string{"", "close publish"}},
		{stateLive, abilities{takesCalls: true, commits: true, answersRevokes: true}, []string{"publish"}},
		{stateLapsed, abilities{answersRevokes: true}, []string{"lapse"}},
		{stateLapsed, abilities{takesCalls: true, answersRevokes: true}, []string{"publish lapse", "lapse publish"}},
		{stateStopped, abilities{answersRevokes: true}, []string{
			"publish close", "publish save", "save publish", "publish close save", "publish save close",
			"publish lapse close", "publish close lapse",
		}},
		{stateEnded, abilities{}, []string{
			"end publish", "publish end", "publish end end", "publish lapse end", "publish end lapse",
			"publish close end", "publish end close", "publish end save end", "publish lapse close end",
		}},
	} {
		for _, script := range c.scripts {
			t.Run(script, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ss, ends := startingSession(t, dir)
					names := strings.Fields(script)
					for _, name := range names {
						events[name](t, ss)
					}
					if state, can := sessionState(ss.state.Load()), abilitiesOf(ss); state != c.state || can != c.can {
						t.Errorf("state %d with %+v, want %d with %+v", state, can, c.state, c.can)
					}
					if isDone := ss.ctx.Err() != nil; isDone != (c.state >= stateStopped) {
						t.Errorf("the context is done: %v", isDone)
					}
					if c.state >= stateStopped && ss.guard.endsLosslessly(ctx) != slices.Contains(names, "lapse") {
						t.Error("an end must be lossless after a lapse, and only then")
					}
					synctest.Wait()
					if isReportedOnce := len(ends) == 1; isReportedOnce != (c.state == stateEnded) {
						t.Errorf("the end was reported %d times", len(ends))
					}
				})
			})
		}
	}
}

func TestFailedAttachStopsItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<10)
		m := w.mount(Options{})
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		if err := m.Attach(ctx, Backend{Store: m.store, Clerk: m.clerk, Log: m.log}); err == nil {
			t.Fatal("Attach took an ended backend")
		}
		if state := sessionState(m.latest().state.Load()); state != stateStopped || m.Live() {
			t.Errorf("state %d; takes calls: %v", state, m.Live())
		}
		w.attach(m)
		m.create(RootIno, "f")
	})
}

func TestCloseWakesACallBetweenSessions(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.fence()
		start := time.Now()
		done := make(chan error)
		go func() { done <- s.SyncAll(ctx) }()
		synctest.Wait()
		s.close()
		if err := <-done; !errors.Is(err, errors.KindUnavailable) || time.Since(start) > 0 {
			t.Errorf("the call ended after %v with %v", time.Since(start), err)
		}
	})
}

func TestNoChangeIsAcknowledgedAfterSaveUnsent(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ss, _ := startingSession(t, dir)
		ss.s.publish(ss)
		want(t, "before", ss.answer(ctx, true), 0)
		serverRescue{ss.s}.SaveUnsent()
		want(t, "after", ss.answer(ctx, true), syscall.EIO)
	})
}

// A session that took no calls knows nothing of the mapped files, even if it has left stateStarting by a lapse.
func TestDirtyPagesOutlastASessionThatLapsesWhileStarting(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.fence()
		s.away.onReclaim = func() {
			s.must(s.away.flush(ctx))
			s.fence()
		}
		s.w.attach(s.mount)
		s.away.onReclaim = func() {}
		s.w.attach(s.mount)
		want(t, "write-back", s.writeBack(), 0)
	})
}

// pausedLog holds up the next call of Durable.
type pausedLog struct {
	wal.Log
	isArmed *atomic.Bool
	during  func()
}

func (l pausedLog) Durable() wal.Gen {
	if l.isArmed.Swap(false) {
		l.during()
	}
	return l.Log.Durable()
}

// SessionEnded takes the session away before it knows which changes are lost.
func TestSyncMountDuringTheEndOfASessionReportsItsLoss(t *testing.T) {
	m := newWorld(t, 1<<10).mount(Options{})
	m.create(RootIno, "durable")
	m.must(m.SyncAll(ctx))
	m.store.Hold(true)
	m.create(RootIno, "lost")
	var isArmed atomic.Bool
	synced := make(chan error, 1)
	m.decorateLog(pausedLog{Log: m.log, isArmed: &isArmed, during: func() {
		go func() { synced <- m.SyncMount(ctx) }()
		time.Sleep(50 * time.Millisecond) // lets a wrong reply come first
	}})
	isArmed.Store(true)
	m.SessionEnded(nil)
	want(t, "sync", <-synced, syscall.EIO)
}
