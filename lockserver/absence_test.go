package lockserver

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/support/expect"
)

const (
	testLease = 10 * time.Second
	// pastLease is long enough for a session to become absent.
	pastLease = testLease + 2*time.Second
	// promptly bounds the wait for an absent session's lock.
	promptly = 100 * time.Millisecond
)

// simAway is sim with a catalog, which takes the marks of lapses.
func simAway(t *testing.T, nodes int, script func(t *testing.T, c *fakeCluster)) {
	t.Helper()
	sim(t, nodes, func(t *testing.T, c *fakeCluster) {
		activate := blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureCatalog)}
		res, err := c.nodes[0].Propose(t.Context(), activate)
		expect.NoError(t, err)
		expect.NoError(t, res.Err)
		script(t, c)
	})
}

// laptop opens a session that may be absent.
func (c *fakeCluster) laptop(predecessor away.Predecessor) *client {
	c.t.Helper()
	k := &client{h: &fakeHolder{open: map[LockID]bool{}}, link: &link{c: c}, t: c.t}
	clerk, err := NewClerk(k.link, ClerkOptions{Holder: k.h, Clock: simClock()})
	expect.NoError(c.t, err)
	k.SessionClerk = clerk
	clerk.AllowAbsence(predecessor)
	expect.NoError(c.t, clerk.Start(c.t.Context()))
	c.t.Cleanup(clerk.abandon)
	return k
}

func (k *client) leaveFor(gap time.Duration) {
	k.link.set(func(k *link) { k.cut = true })
	time.Sleep(gap)
}

// comeBack mends the link, and gives the clerk time to reconnect.
func (k *client) comeBack() {
	k.link.set(func(k *link) { k.cut = false })
	time.Sleep(2 * time.Second)
}

func (k *client) getsPromptly(id LockID, mode Mode) {
	k.t.Helper()
	if !k.lock(promptly, Request{id, mode}) {
		k.t.Fatalf("lock %d was not granted within %v", id, promptly)
	}
	k.Unpin(id)
}

func (k *client) wantResumed() {
	k.t.Helper()
	if k.LeaseLeft() <= 0 || k.h.endings() > 0 {
		k.t.Fatalf("the session has not resumed: lease %v, ends %d", k.LeaseLeft(), k.h.endings())
	}
}

func (k *client) wantEnded() {
	k.t.Helper()
	if k.LeaseLeft() > 0 || k.h.endings() != 1 {
		k.t.Fatalf("the session has not ended: lease %v, ends %d", k.LeaseLeft(), k.h.endings())
	}
}

func (c *fakeCluster) proposed(kind blockstore.CommandKind) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.log, func(cmd blockstore.Command) bool { return cmd.Kind == kind })
}

// holdBack delays the proposals of one kind until release is called.
func (c *fakeCluster) holdBack(kind blockstore.CommandKind) (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := make(chan struct{})
	c.hold[kind] = held
	return func() { close(held) }
}

func TestAbsentSessionResumesWithItsLocks(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.laptop(away.Predecessor{})
		a.must(1, Exclusive)
		a.must(2, Shared)
		a.leaveFor(pastLease + time.Minute)
		list, err := c.nodes[0].server.Inspector().Sessions(0)
		expect.NoError(t, err)
		if got := list[0].Client; got.State != lockstate.Absent || got.AbsentFor < time.Minute {
			t.Errorf("the session is listed as %+v", got)
		}
		b := c.client(ClerkOptions{})
		b.getsPromptly(2, Shared)
		a.comeBack()
		a.wantResumed()
		if a.Held(1) != Exclusive || a.Held(2) != Shared {
			t.Errorf("it holds the modes %d and %d", a.Held(1), a.Held(2))
		}
		b.must(1, Shared)
		a.wantResumed()
	})
}

func TestAbsentSessionsLeaveTheLogAlone(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		c.laptop(away.Predecessor{}).leaveFor(pastLease)
		c.standStill(true) // a proof would never end
		time.Sleep(time.Minute)
		r := c.lead.server.reign
		r.do(func(time.Time) {
			if !r.table.proving.IsZero() {
				t.Error("the leader goes on proving itself, which keeps the disks spinning")
			}
		})
	})
}

func TestNeededExclusiveLockFences(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		early, late, rival := c.laptop(away.Predecessor{}), c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
		early.must(1, Exclusive)
		late.must(2, Exclusive)
		late.leaveFor(0)
		early.leaveFor(0)
		if !rival.lock(testLease+promptly, Request{1, Shared}) {
			t.Fatal("the rival waited for more than a lease")
		}
		if early.LeaseLeft() > 0 || !c.over(early.Session()) || c.over(late.Session()) {
			t.Fatal("the lock has moved, but not after the fence of its holder alone")
		}
		time.Sleep(time.Minute)
		rival.getsPromptly(2, Shared)
		late.comeBack()
		late.wantEnded()
	})
}

func TestLapsedSessionSendsItsRecordsAndEnds(t *testing.T) {
	for name, cause := range map[string]func(rival *client){
		"rival": func(rival *client) { rival.getsPromptly(2, Exclusive) },
		"a day": func(rival *client) { rival.abandon(); time.Sleep(24 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			simAway(t, 1, func(t *testing.T, c *fakeCluster) {
				a := c.laptop(away.Predecessor{})
				a.must(1, Exclusive)
				a.must(2, Shared)
				var isWritten atomic.Bool
				a.Away().OnLapse(func(context.Context) error {
					time.Sleep(3 * testLease) // a slow link
					_, err := c.write(a.Session(), a.Epoch(), 1)
					isWritten.Store(err == nil && a.LeaseLeft() <= 0)
					return nil
				})
				a.leaveFor(pastLease)
				cause(c.client(ClerkOptions{}))
				a.comeBack()
				if a.Away().InContact() || a.LeaseLeft() > 0 {
					t.Error("a lapsed session may use its caches")
				}
				time.Sleep(3 * testLease)
				a.wantEnded()
				if !isWritten.Load() {
					t.Error("the record was refused, or the lease was renewed")
				}
				c.client(ClerkOptions{}).getsPromptly(1, Exclusive)
				c.nodes[0].View(func(s *blockstore.State, _ uint64) {
					if marks := s.CatalogList(markPrefix); len(marks) > 0 {
						t.Errorf("the catalog still has %v", marks)
					}
				})
			})
		})
	}
}

func TestLapseWithoutACatalogFences(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.laptop(away.Predecessor{})
		a.must(2, Shared)
		a.leaveFor(pastLease)
		c.client(ClerkOptions{}).getsPromptly(2, Exclusive)
		if !c.over(a.Session()) {
			t.Error("the lock has moved without a mark or a fence")
		}
	})
}

// The mount returns after the leader has decided, and before that decision is in the log.
func TestReturnDuringTheProposal(t *testing.T) {
	for kind, held := range map[blockstore.CommandKind]Mode{blockstore.CmdFenceWriter: Exclusive, blockstore.CmdChangeCatalog: Shared} {
		simAway(t, 1, func(t *testing.T, c *fakeCluster) {
			a, rival := c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
			a.must(1, held)
			a.leaveFor(pastLease)
			release := c.holdBack(kind)
			if rival.lock(time.Second, Request{1, Exclusive}) {
				t.Fatalf("the lock has moved before %v", kind)
			}
			a.comeBack()
			if a.LeaseLeft() > 0 {
				t.Errorf("the lease was renewed during %v", kind)
			}
			release()
			rival.getsPromptly(1, Exclusive)
			time.Sleep(time.Second)
			a.wantEnded()
		})
	}
}

func TestNewLeaderFencesALapsedSessionAtOnce(t *testing.T) {
	simAway(t, 2, func(t *testing.T, c *fakeCluster) {
		a, rival := c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
		a.must(1, Shared)
		a.leaveFor(pastLease)
		rival.getsPromptly(1, Exclusive)
		expect.NoError(t, rival.GiveBack(t.Context(), 1))
		c.elect(c.nodes[1])
		a.comeBack()
		a.wantEnded()
		rival.getsPromptly(3, Exclusive)
	})
}

// The mark of epoch 1 reaches the log after another leader has renewed the lease.
func TestLateMarkWaitsForTheLease(t *testing.T) {
	simAway(t, 2, func(t *testing.T, c *fakeCluster) {
		a, rival := c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
		a.must(1, Shared)
		c.elect(c.nodes[1])
		time.Sleep(2 * time.Second)
		late := blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: markKey(a.Session().Writer), Value: markValue(1)}
		res, err := c.lead.Propose(t.Context(), blockstore.CatalogCommand(late))
		expect.NoError(t, err)
		expect.NoError(t, res.Err)
		a.leaveFor(0) // or it would hear of its end, and give up its lease
		c.elect(c.nodes[0])
		if !rival.lock(pastLease, Request{1, Exclusive}) || a.LeaseLeft() > 0 || !c.over(a.Session()) {
			t.Errorf("the rival has no lock, or has it beside a lease of %v", a.LeaseLeft())
		}
	})
}

func TestNewLeaderTakesASessionThatLostNothing(t *testing.T) {
	simAway(t, 2, func(t *testing.T, c *fakeCluster) {
		a := c.laptop(away.Predecessor{})
		a.must(1, Shared)
		a.leaveFor(pastLease)
		c.elect(c.nodes[1])
		a.comeBack()
		a.wantResumed()
	})
}

func TestOptionalRequestEndsNoAbsence(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, rival := c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
		a.must(1, Exclusive)
		a.must(2, Shared)
		a.leaveFor(0)
		optional := away.Optional(t.Context())
		for _, r := range []Request{{1, Shared}, {2, Exclusive}} { // the first one waits for the lease
			if err := rival.Acquire(optional, Request{3, Shared}, r); !away.IsDeclined(err) {
				t.Errorf("%+v: %v", r, err)
			}
		}
		rival.Prefetch(t.Context(), Exclusive, []LockID{1, 2})
		a.comeBack()
		a.wantResumed()
		expect.NoError(t, rival.Acquire(optional, Request{1, Shared}))
	})
}

func TestNeedBehindAnOptionalRequest(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, rival := c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
		a.must(1, Exclusive)
		a.leaveFor(0)
		declined := make(chan error)
		go func() { declined <- rival.Acquire(away.Optional(t.Context()), Request{1, Shared}) }()
		time.Sleep(time.Second)
		if !rival.lock(testLease, Request{1, Shared}) {
			t.Error("the need was declined with the optional request")
		}
		if err := <-declined; !away.IsDeclined(err) {
			t.Errorf("the optional request: %v", err)
		}
	})
}

func TestBarrierAndRecallPassAnAbsentSession(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, server := c.laptop(away.Predecessor{}), c.nodes[0].server
		a.leaveFor(pastLease)
		expect.NoError(t, <-c.startBarrier(promptly))
		expect.NoError(t, server.RecallGrants([]blockstore.WriterID{a.Session().Writer}))
		time.Sleep(time.Minute)
		a.comeBack()
		a.wantResumed()
	})
}

func TestNoChangesAfterASilence(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.laptop(away.Predecessor{})
		for range 100 {
			if time.Sleep(70 * time.Millisecond); !a.Away().InContact() {
				t.Fatal("no contact over a good link")
			}
		}
		a.leaveFor(away.SilenceMax)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := a.Away().AwaitContact(ctx); !errors.Is(err, errors.KindTimeout) || a.LeaseLeft() <= 0 {
			t.Errorf("in the gap: %v, lease %v", err, a.LeaseLeft())
		}
		a.link.set(func(k *link) { k.cut = false })
		expect.NoError(t, a.Away().AwaitContact(t.Context()))
	})
}

func TestComingAndGoingForAnHour(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.laptop(away.Predecessor{})
		a.must(1, Exclusive)
		for i, end := 0, time.Now().Add(time.Hour); time.Now().Before(end); i++ {
			a.leaveFor(time.Duration(i%40) * 777 * time.Millisecond)
			a.comeBack()
			a.wantResumed()
		}
		if c.proposed(blockstore.CmdFenceWriter) || a.Held(1) != Exclusive {
			t.Error("the session has lost its lock")
		}
	})
}

func TestWhatEndsAnAbsence(t *testing.T) {
	for name, end := range map[string]func(c *fakeCluster, a *client){
		"eviction": func(c *fakeCluster, a *client) {
			expect.NoError(c.t, c.nodes[0].server.Inspector().Evict(c.t.Context(), uint64(a.Session().Writer), "root"))
		},
		"successor": func(c *fakeCluster, a *client) { c.laptop(a.Away().AsPredecessor()) },
		"dead process": func(c *fakeCluster, a *client) {
			expect.NoError(c.t, EndDead(c.t.Context(), &link{c: c}, a.Session()))
		},
	} {
		simAway(t, 1, func(t *testing.T, c *fakeCluster) {
			a := c.laptop(away.Predecessor{})
			a.leaveFor(pastLease)
			c.laptop(away.Predecessor{Writer: uint64(a.Session().Writer)})
			if time.Sleep(time.Second); c.over(a.Session()) {
				t.Fatal("a successor without the token has ended the absence")
			}
			end(c, a)
			if time.Sleep(time.Second); !c.over(a.Session()) {
				t.Errorf("%s: the session is still there", name)
			}
		})
	}
}

// absentTable returns a table whose sessions, numbered from 1, have expired one after another.
func absentTable(t *testing.T, sessions int) (*Table, time.Time) {
	table, now := NewTable(TableOptions{}, 1, 1), time.Now()
	a := attacher{t: t, table: table}
	for i := range sessions {
		id := blockstore.WriterID(i + 1)
		table.Expect(now, id, time.Millisecond, false)
		a.attach(now, id, Claims{})
		table.noteHello(id, blockstore.Token{1}, away.ClientPart{MayBeAbsent: true})
		now = now.Add(time.Millisecond)
		table.Tick(now)
	}
	expect.NoError(t, table.Check())
	return table, now
}

func fenced(table *Table) (ids []blockstore.WriterID) {
	for _, o := range table.Drain() {
		if o.Fence {
			ids = append(ids, o.Session)
		}
	}
	return ids
}

func TestAbsenceIsBounded(t *testing.T) {
	table, _ := absentTable(t, away.SessionsMax+2)
	if got := fenced(table); !slices.Equal(got, []blockstore.WriterID{1, 2}) {
		t.Errorf("of too many absent sessions, these were fenced: %v", got)
	}
	table, now := absentTable(t, 1)
	table.Tick(now.Add(away.FenceAfter - time.Second))
	if got := fenced(table); len(got) != 0 {
		t.Errorf("fenced early: %v", got)
	}
	table.Tick(now.Add(away.FenceAfter))
	if got := fenced(table); len(got) != 1 {
		t.Errorf("fenced after the longest absence: %v", got)
	}
}
