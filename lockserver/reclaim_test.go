package lockserver

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

// The laptop has read locks on the bytes 0 to 9 and 20 to 29 of one file, and a flock on another.
const rangedFile, flockedFile, unrelatedInode LockID = 1, 2, 3

var (
	rangeOwner = away.FileOwner{Ino: uint64(rangedFile), Owner: 7}
	flockOwner = away.FileOwner{Ino: uint64(flockedFile), Owner: 8, Flock: true}
	bothOwners = []away.FileOwner{rangeOwner, flockOwner}
	wholeFlock = FileLock{Owner: flockOwner.Owner, Type: FileWrite, Flock: true}
)

func (c *fakeCluster) lockingLaptop() *client {
	a := c.laptop(away.Predecessor{})
	a.must(unrelatedInode, Exclusive)
	a.setsPromptly(rangedFile, fileLock(rangeOwner.Owner, 0, 9, FileRead))
	a.setsPromptly(rangedFile, fileLock(rangeOwner.Owner, 20, 29, FileRead))
	a.setsPromptly(flockedFile, wholeFlock)
	return a
}

func (k *client) setsPromptly(id LockID, l FileLock) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), promptly)
	defer cancel()
	expect.NoError(k.t, k.FileLock(ctx, id, l, false))
}

// comesAndGoes takes a lock and releases it again.
func (k *client) comesAndGoes(id LockID, l FileLock) {
	k.t.Helper()
	k.setsPromptly(id, l)
	k.ReleaseFileLocks(id, l.Owner, l.Flock)
}

func (k *client) isFree(id LockID, l FileLock) bool {
	k.t.Helper()
	got, err := k.TestFileLock(k.t.Context(), id, l)
	expect.NoError(k.t, err)
	return got.Type == FileUnlock
}

// wantReclaimed brings the laptop back, and checks which owners hold their locks under its next session.
func (c *fakeCluster) wantReclaimed(a, rival *client, want ...away.FileOwner) {
	c.t.Helper()
	a.comeBack()
	a.wantEnded()
	c.wantHeldByNext(a, rival, want...)
	time.Sleep(time.Second)
	c.lead.server.reign.do(func(time.Time) {
		if table := c.lead.server.reign.table; len(table.kept.byFile)+table.kept.count > 0 {
			c.t.Errorf("the leader still keeps %+v", table.kept)
		}
	})
}

func (c *fakeCluster) wantHeldByNext(a, rival *client, want ...away.FileOwner) {
	c.t.Helper()
	next := c.laptop(a.Away().AsPredecessor())
	got, _ := next.Away().Reclaim(c.t.Context(), bothOwners)
	isHeld := map[away.FileOwner]bool{
		rangeOwner: !rival.isFree(rangedFile, fileLock(1, 20, 20, FileWrite)),
		flockOwner: !rival.isFree(flockedFile, wholeFlock),
	}
	for _, o := range bothOwners {
		if isWanted := slices.Contains(want, o); slices.Contains(got, o) != isWanted || isHeld[o] != isWanted {
			c.t.Errorf("%+v: reclaimed %v, held %v, want %v", o, slices.Contains(got, o), isHeld[o], isWanted)
		}
	}
}

func TestReclaimWhatNobodyWanted(t *testing.T) {
	fence := func(rival *client) { rival.getsPromptly(unrelatedInode, Shared) }
	for name, test := range map[string]struct {
		meanwhile func(c *fakeCluster, a, rival *client)
		want      []away.FileOwner
	}{
		"fence": {func(_ *fakeCluster, _, rival *client) { fence(rival) }, bothOwners},
		"lapse": {func(*fakeCluster, *client, *client) { time.Sleep(away.LapseAfter) }, bothOwners},
		"compatible locks": {func(_ *fakeCluster, _, rival *client) {
			fence(rival)
			for range 2 * delegateAfter {
				rival.comesAndGoes(rangedFile, fileLock(1, 0, 9, FileRead))
				rival.comesAndGoes(rangedFile, fileLock(1, 10, 19, FileWrite))
			}
		}, bothOwners},
		"conflict after many requests": {func(_ *fakeCluster, _, rival *client) {
			fence(rival)
			for range 2 * delegateAfter {
				rival.comesAndGoes(rangedFile, fileLock(1, 10, 19, FileWrite))
			}
			rival.setsPromptly(rangedFile, fileLock(1, 0, 0, FileWrite))
			rival.abandon() // before it would report a lock that it has granted itself
			time.Sleep(pastLease)
		}, []away.FileOwner{flockOwner}},
		"conflict in the absence": {func(_ *fakeCluster, _, rival *client) {
			rival.comesAndGoes(flockedFile, wholeFlock)
		}, []away.FileOwner{rangeOwner}},
		"conflict with one of an owner's locks": {func(_ *fakeCluster, _, rival *client) {
			fence(rival)
			rival.comesAndGoes(rangedFile, fileLock(1, 0, 0, FileWrite))
		}, []away.FileOwner{flockOwner}},
		"test": {func(c *fakeCluster, _, rival *client) {
			if !rival.isFree(rangedFile, fileLock(1, 0, 0, FileWrite)) {
				c.t.Error("an absent session's lock is in the way")
			}
		}, []away.FileOwner{flockOwner}},
		"new leader": {func(c *fakeCluster, _, rival *client) {
			fence(rival)
			c.elect(c.nodes[1])
		}, nil},
		"eviction": {func(c *fakeCluster, a, _ *client) {
			expect.NoError(c.t, c.lead.server.Inspector().Evict(c.t.Context(), uint64(a.Session().Writer), "root"))
		}, nil},
		"restore": {func(c *fakeCluster, a, _ *client) {
			_, err := c.lead.Propose(c.t.Context(), blockstore.Command{Kind: blockstore.CmdFenceWriter, Writer: a.Session().Writer})
			expect.NoError(c.t, err)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simAway(t, 2, func(t *testing.T, c *fakeCluster) {
				a := c.lockingLaptop()
				a.leaveFor(pastLease)
				test.meanwhile(c, a, c.client(ClerkOptions{}))
				c.wantReclaimed(a, c.client(ClerkOptions{}), test.want...)
			})
		})
	}
}

// The link drops again before the leader has the successor's requests, or before the successor has the replies.
func TestReclaimOutlastsASuccessor(t *testing.T) {
	for name, drop := range map[string]func(k *link){
		"requests": func(k *link) { k.onUp = func(m *ClientMsg) bool { return len(m.Files) == 0 } },
		"replies":  func(k *link) { k.onDown = func(m *ServerMsg) bool { return len(m.Files) == 0 } },
	} {
		for _, isContested := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, contested %v", name, isContested), func(t *testing.T) {
				simAway(t, 1, func(t *testing.T, c *fakeCluster) {
					rival := c.client(ClerkOptions{})
					successor := c.successorThatEndsInReclaim(rival, drop)
					want := bothOwners
					if isContested {
						rival.comesAndGoes(flockedFile, wholeFlock)
						want = []away.FileOwner{rangeOwner}
					}
					c.wantHeldByNext(successor, rival, want...)
				})
			})
		}
	}
}

func (c *fakeCluster) successorThatEndsInReclaim(rival *client, drop func(k *link)) *client {
	a := c.lockingLaptop()
	a.leaveFor(pastLease)
	rival.getsPromptly(unrelatedInode, Shared)
	a.comeBack()
	successor := c.laptop(a.Away().AsPredecessor())
	successor.must(unrelatedInode, Exclusive)
	successor.link.set(drop)
	var reclaiming sync.WaitGroup
	reclaiming.Go(func() {
		if got, hasEnded := successor.Away().Reclaim(c.t.Context(), bothOwners); len(got) > 0 || !hasEnded {
			c.t.Errorf("without replies it has reclaimed %+v, ended %v", got, hasEnded)
		}
	})
	time.Sleep(promptly)
	successor.leaveFor(pastLease)
	rival.getsPromptly(unrelatedInode, Shared)
	successor.comeBack()
	successor.wantEnded()
	reclaiming.Wait()
	return successor
}

func TestWaiterGetsAnAbsentSessionsFileLock(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, rival := c.lockingLaptop(), c.client(ClerkOptions{})
		a.leaveFor(0)
		if err := rival.FileLock(t.Context(), flockedFile, wholeFlock, false); !errors.Is(err, errors.KindAgain) {
			t.Errorf("while the lease is live: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testLease+promptly)
		defer cancel()
		expect.NoError(t, rival.FileLock(ctx, flockedFile, wholeFlock, true))
		if !c.over(a.Session()) {
			t.Error("the lock has moved without a fence")
		}
	})
}

func TestPresentHolderSparesAnAbsentOne(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a, reader, writer := c.lockingLaptop(), c.client(ClerkOptions{}), c.client(ClerkOptions{})
		a.leaveFor(pastLease)
		reader.setsPromptly(rangedFile, fileLock(1, 0, 9, FileRead))
		if err := writer.FileLock(t.Context(), rangedFile, fileLock(1, 0, 9, FileWrite), false); !errors.Is(err, errors.KindAgain) {
			t.Errorf("the writer: %v", err)
		}
		a.comeBack()
		a.wantResumed()
	})
}

// Under a delegation the laptop takes a lock that the leader never hears of.
func TestReclaimUnderADelegation(t *testing.T) {
	for name, test := range map[string]struct {
		gap       time.Duration
		meanwhile func(rival *client)
		want      []away.FileOwner
	}{
		"alone": {pastLease, func(rival *client) { rival.getsPromptly(unrelatedInode, Shared) }, bothOwners},
		"rival": {pastLease, func(rival *client) { rival.comesAndGoes(rangedFile, fileLock(1, 40, 40, FileRead)) },
			[]away.FileOwner{flockOwner}},
		"early rival": {0, func(rival *client) {
			expect.NoError(rival.t, rival.FileLock(rival.t.Context(), rangedFile, fileLock(1, 40, 40, FileRead), false))
		}, []away.FileOwner{flockOwner}},
	} {
		t.Run(name, func(t *testing.T) {
			simAway(t, 1, func(t *testing.T, c *fakeCluster) {
				a, rival := c.lockingLaptop(), c.client(ClerkOptions{})
				for range 2 * delegateAfter {
					a.setsPromptly(rangedFile, fileLock(rangeOwner.Owner, 0, 9, FileRead))
				}
				a.leaveFor(0)
				a.setsPromptly(rangedFile, fileLock(rangeOwner.Owner, 40, 40, FileWrite))
				time.Sleep(test.gap)
				test.meanwhile(rival)
				c.wantReclaimed(a, rival, test.want...)
			})
		})
	}
}

func TestReclaimNeedsThePredecessorsTokenAndLocks(t *testing.T) {
	for name, forge := range map[string]func(p *away.Predecessor){
		"token": func(p *away.Predecessor) { p.Token[0]++ },
		"range": func(p *away.Predecessor) {
			p.FileLocks = []away.FileLock{{FileOwner: rangeOwner, Start: 0, End: 10}}
		},
		"type": func(p *away.Predecessor) {
			p.FileLocks = []away.FileLock{{FileOwner: rangeOwner, Start: 0, End: 9, Write: true}}
		},
	} {
		simAway(t, 1, func(t *testing.T, c *fakeCluster) {
			a := c.lockingLaptop()
			a.leaveFor(pastLease)
			c.client(ClerkOptions{}).getsPromptly(unrelatedInode, Shared)
			a.comeBack()
			predecessor := a.Away().AsPredecessor()
			forge(&predecessor)
			if got, _ := c.laptop(predecessor).Away().Reclaim(t.Context(), bothOwners); len(got) > 0 {
				t.Errorf("with another %s it has reclaimed %+v", name, got)
			}
		})
	}
}

func TestKeptLocksAreBounded(t *testing.T) {
	table, now := absentTable(t, 3)
	for id := range blockstore.WriterID(3) {
		s := table.sessions[id+1]
		for i := range LockID(keptMax / 2) {
			table.setFile(table.fileEntry(i), fileOwner{s, 1}, fileLock(1, 0, 0, FileRead))
		}
		table.fenceAbsent(s)
		table.Ended(now, s.id, 2, false)
	}
	if k := table.kept; k.count != keptMax || k.sessions[0].Writer != 2 || len(k.byFile[0]) != 2 {
		t.Errorf("%d locks are kept, from session %d on", k.count, k.sessions[0].Writer)
	}
}

// A mount may give its session up before the clerk has reconnected.
func TestReclaimBeforeTheClerkKnowsOfItsEnd(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.lockingLaptop()
		a.leaveFor(pastLease)
		c.laptop(away.Predecessor{}).getsPromptly(unrelatedInode, Shared)
		next := c.laptop(a.Away().AsPredecessor())
		if got, _ := next.Away().Reclaim(t.Context(), bothOwners); len(got) != len(bothOwners) {
			t.Errorf("reclaimed %+v, want %+v", got, bothOwners)
		}
	})
}
