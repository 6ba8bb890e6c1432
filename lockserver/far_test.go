package lockserver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

const (
	farTrip  = 20 * time.Millisecond
	pastIdle = time.Second
)

// countingClient is a laptop that counts its messages about file locks. Its link only reports a distance.
type countingClient struct {
	*client
	awaited, recalls atomic.Int32
}

func (c *fakeCluster) laptopAt(distance time.Duration) *countingClient {
	k := &countingClient{client: &client{h: &fakeHolder{open: map[LockID]bool{}}, link: &link{c: c}, t: c.t}}
	k.link.onUp = func(m *ClientMsg) bool {
		for _, r := range m.Files {
			if r.Ref != 0 && r.Op != fileDelegate {
				k.awaited.Add(1)
			}
		}
		return true
	}
	k.link.onDown = func(m *ServerMsg) bool {
		for _, r := range m.Files {
			if r.Kind == errors.KindInterrupted {
				k.recalls.Add(1)
			}
		}
		return true
	}
	k.SessionClerk = expect.Value(NewClerk(k.link, ClerkOptions{Holder: k.h, Clock: simClock(),
		Link: progress.FixedLink{Distance: distance}}))
	k.AllowAbsence(away.Predecessor{})
	expect.NoError(c.t, k.Start(c.t.Context()))
	c.t.Cleanup(k.abandon)
	return k
}

func (k *countingClient) trips() int32 { return k.awaited.Load() + k.recalls.Load() }

func TestEarlyDelegationCostsOneTrip(t *testing.T) {
	for isExpected, want := range map[bool]int32{false: 1, true: 0} {
		sim(t, 1, func(t *testing.T, c *fakeCluster) {
			a := c.laptopAt(farTrip)
			for round := range 3 {
				time.Sleep(pastIdle)
				if isExpected {
					a.ExpectFileLocks(7)
					synctest.Wait()
				}
				setFileLocks(t, a.client, 7, writeLock, noLock, writeLock)
				if got := a.awaited.Swap(0); got != want {
					t.Errorf("round %d: %d round trips, want %d", round, got, want)
				}
			}
			if c.client(ClerkOptions{}).isFree(7, writeLock) {
				t.Error("another session does not see the lock")
			}
		})
	}
}

// The laptop keeps both its session and the lock that it has granted itself.
func TestEarlyDelegationIsReturnedBeforeAnAbsence(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, rival := c.laptopAt(farTrip), c.client(ClerkOptions{})
		kept := fileLock(1, 20, 29, FileWrite)
		setFileLocks(t, a.client, 7, writeLock, noLock, kept)
		a.ExpectFileLocks(8)
		time.Sleep(pastIdle)
		a.leaveFor(0)
		if rival.isFree(7, kept) {
			t.Error("the lock has ended with the delegation")
		}
		time.Sleep(pastLease)
		rival.setsPromptly(7, writeLock)
		rival.setsPromptly(8, writeLock)
		a.comeBack()
		a.wantResumed()
	})
}

func TestEarlyDelegationOfASleeperEndsWithAFence(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, rival := c.laptopAt(farTrip), c.client(ClerkOptions{})
		setFileLocks(t, a.client, 7, writeLock, noLock)
		a.leaveFor(0)
		a.setsPromptly(7, writeLock) // the leader never hears of it
		setFileLocks(t, rival, 7, writeLock)
		if !c.over(a.Session()) || a.LeaseLeft() > 0 {
			t.Error("two sessions hold the lock")
		}
	})
}

// A recall counts as a round trip. Near clerks ask for no early delegation, so they are the measure.
func TestTakingTurnsLosesNothingByEarlyDelegations(t *testing.T) {
	for name, turns := range map[string]struct {
		files int
		pause time.Duration
	}{
		"quick":             {1, farTrip},
		"around idle":       {1, 450 * time.Millisecond},
		"slow":              {1, 2 * pastIdle},
		"from file to file": {2 * delegationsMax, farTrip},
	} {
		trips := map[time.Duration]int32{}
		for _, distance := range []time.Duration{0, farTrip} {
			sim(t, 1, func(t *testing.T, c *fakeCluster) {
				a, b := c.laptopAt(distance), c.laptopAt(distance)
				for turn := range 100 {
					for _, k := range []*countingClient{a, b} {
						setFileLocks(t, k.client, LockID(7+turn%turns.files), writeLock, noLock)
						time.Sleep(turns.pause)
					}
				}
				trips[distance] = a.trips() + b.trips()
			})
		}
		t.Log(name, trips)
		if trips[farTrip] > trips[0] {
			t.Errorf("%s: %d round trips with early delegations, and %d without", name, trips[farTrip], trips[0])
		}
	}
}

func TestEarlyDelegationsAreBounded(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.laptopAt(farTrip)
		for id := range LockID(3 * delegationsMax) {
			setFileLocks(t, a.client, 7+id, writeLock)
		}
		for _, want := range []int{delegationsMax, 0} {
			c.lead.server.reign.do(func(time.Time) {
				if got := len(c.lead.server.reign.table.delegations); got != want {
					t.Errorf("%d delegations, want %d", got, want)
				}
			})
			time.Sleep(pastIdle)
		}
	})
}

// A create is a lookup and a change. A habit of single uses must not give the lock back to a far rival between them.
func TestLockOutlastsACallAfterALongWait(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		near, far := c.client(ClerkOptions{}), c.laptopAt(farTrip)
		far.h.inRevoke = func(LockID, Mode) { time.Sleep(2 * farTrip) }
		ctx, cancel := context.WithCancel(t.Context())
		go busy(ctx, far.client, 1, time.Millisecond)
		for round := range 10 {
			time.Sleep(5 * farTrip)
			near.must(1, Exclusive)
			time.Sleep(lingerStep / 2)
			if near.Held(1) != Exclusive {
				t.Errorf("round %d: the lock has left after the lookup", round)
			}
		}
		cancel()
		time.Sleep(time.Second)
	})
}

func TestFarWriterKeepsALockBeyondItsFirstRead(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		const trip = 100 * time.Millisecond
		near, far := c.client(ClerkOptions{}), c.laptopAt(trip)
		far.must(1, Exclusive)
		start := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		go busy(ctx, far.client, 1, lingerStep/2)
		near.must(1, Exclusive)
		if held := time.Since(start); held <= trip || held > 3*trip {
			t.Errorf("the lock was kept for %v", held)
		}
		cancel()
		time.Sleep(time.Second)
	})
}

func TestOpensDisplaceNoUsedDelegation(t *testing.T) {
	const database LockID = 1
	files := clerkFiles{uses: map[LockID]*fileUse{database: {requests: delegateAfter, delegated: true}}}
	for opened := range LockID(100 * delegationsMax) {
		files.use(database+1+opened, new(ClientMsg))
	}
	if files.uses[database] == nil || len(files.uses) != delegationsMax {
		t.Errorf("the database has the record %v, among %d", files.uses[database], len(files.uses))
	}
}
