package raftstore

import (
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// newAwaitedRig has a standby for which acknowledgements wait for a day.
func newAwaitedRig(t *testing.T) *standbyRig {
	r := newStandbyRig(t)
	r.build()
	r.makeDue(24 * time.Hour)
	r.awaitWorking()
	return r
}

func (r *standbyRig) makeDue(d time.Duration) {
	r.expected.DueUntil = time.Now().Add(d)
	r.source().Expect(r.expected)
}

func (r *standbyRig) isWorking() bool {
	owed := r.source().Owed()
	return r.progress.Load().Covered >= owed
}

func (r *standbyRig) awaitWorking() {
	r.t.Helper()
	r.c.eventually("the standby has all that is acknowledged", r.isWorking)
}

func (r *standbyRig) hangStandby() (resume func()) {
	end := make(chan struct{})
	r.hang.Store(&end)
	resume = sync.OnceFunc(func() { close(end) })
	r.t.Cleanup(resume)
	return resume
}

// writeAsync returns a channel that is closed at the acknowledgement.
func (r *standbyRig) writeAsync(vdisk, blocks uint64) <-chan struct{} {
	r.seq++
	acknowledged := make(chan struct{})
	cmd := r.command(r.seq, fullRecord(vdisk, 0, blocks, 'w', int64(blocks)))
	r.c.leader().ProposeAsync(r.t.Context(), cmd, func(res blockstore.Result, err error) {
		if err == nil && res.Err == nil {
			close(acknowledged)
		}
	})
	return acknowledged
}

func timed(work func()) time.Duration {
	begun := time.Now()
	work()
	return time.Since(begun)
}

func TestAChangeIsAcknowledgedOnceTheStandbyHasIt(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newAwaitedRig(t)
		for i := range uint64(20) {
			took := timed(func() { r.write(20+i, 0, 1, 'a', 1) })
			if p := r.progress.Load(); p.Synced < r.last || took > 100*time.Millisecond || !r.isWorking() {
				t.Fatalf("entry %d was acknowledged after %v, and the standby has %+v", r.last, took, p)
			}
		}
	})
}

// doneFuture is a change of the members that raft has committed at an index.
type doneFuture uint64

func (doneFuture) Error() error    { return nil }
func (f doneFuture) Index() uint64 { return uint64(f) }

func TestOnlyChangesWaitForAStandbyThatHangs(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newAwaitedRig(t)
		node := r.c.leader()
		resume := r.hangStandby()
		time.Sleep(10 * time.Second) // a ping is stuck
		applied := node.Applied()
		writes := []<-chan struct{}{r.writeAsync(20, 1), r.writeAsync(21, 1)}
		took := timed(func() {
			expect.NoError(t, node.ProveLeadership(t.Context()))
			r.must(r.c.propose(blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: blockstore.Token{'q'}, TTLMilli: 1000,
				Value: uint64(blockstore.SupportedFeatures)}))
		})
		if took > 100*time.Millisecond || node.Applied() < applied+3 {
			t.Errorf("a proof and a quiet entry took %v, and %d entries were applied", took, node.Applied()-applied)
		}
		_, err := node.Propose(r.c.ctx(time.Second), blockstore.CreateSnapshotCommand("held", time.Now()))
		membersErr := node.membership.configured(r.c.ctx(time.Second), doneFuture(node.Applied()))
		if !errors.Is(err, errors.KindUnavailable) || !errors.Is(membersErr, errors.KindUnavailable) {
			t.Errorf("a snapshot gave %v, and a change of the members %v", err, membersErr)
		}
		if lacks := r.progress.Load().Lacks; chans.Closed(writes[0]) || lacks.IsZero() || time.Since(lacks) < 2*time.Second {
			t.Fatalf("a write has passed, or the lag is unknown: %+v", r.progress.Load())
		}
		resume()
		<-writes[0]
		<-writes[1]
		r.adopt().check(t, 0, 21, 0, 1, 'w')
	})
}

func TestASilentStandbyReleasesTheWritersUntilItIsNear(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newAwaitedRig(t)
		resume := r.hangStandby()
		r.makeDue(30 * time.Second)
		if took := timed(func() { <-r.writeAsync(20, 1) }); took.Round(time.Second) != 30*time.Second {
			t.Errorf("the first write took %v", took)
		}
		r.makeDue(24 * time.Hour) // as if it had replied
		r.flushTime.Store(int64(time.Second))
		writeFreely := func(from, count uint64) {
			for i := range count {
				if took := timed(func() { <-r.writeAsync(from+i, 120) }); took > 100*time.Millisecond || r.isWorking() {
					t.Fatalf("a write took %v beside a standby that is far behind: %+v", took, r.progress.Load())
				}
			}
		}
		writeFreely(100, 100) // more than its log takes
		resume()
		time.Sleep(5 * time.Second)
		writeFreely(300, 1)

		time.Sleep(time.Minute)
		r.awaitWorking()
		r.hangStandby()
		held := r.writeAsync(400, 1)
		time.Sleep(time.Second)
		if chans.Closed(held) {
			t.Error("the wait has not resumed")
		}
	})
}

func TestAFullLogSlowsTheWritersEvenly(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newAwaitedRig(t)
		r.flushTime.Store(int64(2 * time.Second))
		var slowest time.Duration
		for i := range uint64(120) { // twice the log's room
			slowest = max(slowest, timed(func() { <-r.writeAsync(100+i, 120) }))
			if p := r.progress.Load(); !r.isWorking() || time.Since(p.Moved) > time.Second {
				t.Fatalf("after write %d: %+v", i, p)
			}
		}
		if slowest < time.Second || slowest > 5*time.Second {
			t.Errorf("the slowest write took %v", slowest)
		}
		r.flushTime.Store(0)
		r.adopt().check(t, 0, 219, 0, 120, 'w')
	})
}

func TestChangesWaitForTheStandbyAfterARestart(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newAwaitedRig(t)
		_ = r.stop()
		r.c.stop("a")
		r.c.start("a")
		r.makeDue(time.Hour)
		held := r.writeAsync(20, 1)
		time.Sleep(5 * time.Second)
		if chans.Closed(held) || r.source().Owed() != math.MaxUint64 {
			t.Fatal("a write has passed before the standby's start, or the standby counts as working")
		}
		r.start(false)
		<-held
		r.awaitWorking()
	})
}

func TestTheEndOfTheNodeAcknowledgesNothingThatWaits(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newAwaitedRig(t)
		_ = r.stop()
		var outcome atomic.Pointer[error]
		r.c.leader().ProposeAsync(t.Context(), r.command(r.seq+1, fullRecord(20, 0, 1, 'w', 1)),
			func(_ blockstore.Result, err error) { outcome.Store(&err) })
		time.Sleep(time.Second)
		r.c.stop("a")
		r.c.eventually("an outcome", func() bool { return outcome.Load() != nil })
		if err := *outcome.Load(); !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("got %v", err)
		}
	})
}
