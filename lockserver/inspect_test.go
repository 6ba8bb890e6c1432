package lockserver

import (
	"context"
	"encoding/json"
	stderrors "errors"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
)

// blockedBy waits for a lock in vain, and returns the session that the error names.
func (k *client) blockedBy(id LockID, limit time.Duration) *lockstate.Client {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), limit)
	defer cancel()
	err := k.Acquire(ctx, Request{id, Exclusive})
	if !errors.Is(err, errors.KindTimeout) {
		k.t.Fatalf("got %v, want a timeout", err)
	}
	if wait := new(lockstate.WaitError); stderrors.As(err, &wait) {
		return wait.Blocker
	}
	return nil
}

func TestTimeoutNamesTheHolder(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		holder, waiter := c.client(ClerkOptions{Name: "holder", TTL: time.Minute}), c.client(ClerkOptions{Name: "waiter"})
		holder.must(1, Exclusive)
		holder.link.set(func(k *link) { k.onUp = func(*ClientMsg) bool { return false } })
		if b := waiter.blockedBy(1, 5*time.Second); b == nil || b.Name != "holder" || b.State == lockstate.Active {
			t.Errorf("the timeout names %v", b)
		}
		locks, err := c.nodes[0].server.Inspector().Locks()
		if err != nil || len(locks.Locks) != 1 {
			t.Fatalf("%+v, %v", locks, err)
		}
		if l := locks.Locks[0]; l.Inode != 1 || l.Holders[0].Name != "holder" || l.Waiters[0].Name != "waiter" ||
			l.Waiters[0].Waiting != 5*time.Second {
			t.Errorf("the list has %+v", l)
		}

		c.down(c.nodes[0])
		if b := waiter.blockedBy(1, 5*time.Second); b != nil {
			t.Errorf("without a leader, the timeout blames %v", b)
		}
		c.elect(c.nodes[1])
		if b := waiter.blockedBy(2, 8*time.Second); b == nil || b.Name != "holder" || b.State != lockstate.Awaited {
			t.Errorf("after a leader change, the timeout names %v", b)
		}
	})
}

func TestEvictWaitsForTheLease(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		victim, waiter := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		if !victim.lock(time.Second, Request{1, Exclusive}) { // the pin stays
			t.Fatal("no lock")
		}
		inspector, id := c.nodes[0].server.Inspector(), uint64(victim.Session().Writer)
		evicted := make(chan error, 1)
		go func() { evicted <- inspector.Evict(t.Context(), id, "ann") }()
		if !waiter.lock(11*time.Second, Request{1, Exclusive}) {
			t.Fatal("the lock was not freed within one lease")
		}
		if left := victim.LeaseLeft(); left > 0 {
			t.Errorf("the lock moved while the lease had %v left", left)
		}
		if err := <-evicted; err != nil {
			t.Fatal(err)
		}
		if _, err := c.write(victim.Session(), victim.Epoch(), 1); !errors.Is(err, errors.KindDeadWriter) {
			t.Errorf("a write after the eviction: %v", err)
		}
		if err := inspector.Evict(t.Context(), id, "ann"); !errors.Is(err, errors.KindNotExist) {
			t.Errorf("a second eviction: %v", err)
		}
		victim.Unpin(1)
	})
}

func TestEvictFailsAtALeaderChange(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		victim, waiter := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		victim.must(1, Exclusive)
		victim.link.set(func(k *link) { k.cut = true })
		evicted := make(chan error, 1)
		go func() {
			evicted <- c.nodes[0].server.Inspector().Evict(t.Context(), uint64(victim.Session().Writer), "ann")
		}()
		time.Sleep(time.Second)
		c.elect(c.nodes[1])
		if err := <-evicted; !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("the eviction returned %v", err)
		}
		if !waiter.lock(time.Minute, Request{1, Exclusive}) || victim.LeaseLeft() > 0 {
			t.Errorf("the lock did not move, or moved while the lease had %v left", victim.LeaseLeft())
		}
	})
}

type fixedSource struct{}

func (fixedSource) Usage() lockstate.Usage        { return lockstate.Usage{DirtyBytes: 42} }
func (fixedSource) Locate(uint64) lockstate.Entry { return lockstate.Entry{Dir: 1, Name: "hot"} }

func TestReportsReachTheLeader(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		reporting, silent := c.client(ClerkOptions{TTL: time.Second}), c.client(ClerkOptions{})
		reporting.SetReportSource(fixedSource{})
		reports := 0
		reporting.link.set(func(k *link) {
			k.onUp = func(m *ClientMsg) bool {
				if m.Report != nil {
					reports++
				}
				return true
			}
		})
		for range 5 {
			reporting.must(2, Exclusive)
			silent.must(2, Exclusive)
			time.Sleep(time.Second)
		}
		inspector := c.nodes[0].server.Inspector()
		list, err := inspector.Sessions(0)
		if err != nil || len(list) != 2 || list[0].Usage == nil || list[0].Usage.DirtyBytes != 42 || list[1].Usage != nil {
			t.Errorf("sessions: %+v, %v", list, err)
		}
		if locks, err := inspector.Locks(); err != nil || len(locks.Contended) != 1 || locks.Contended[0].Revokes != 9 {
			t.Errorf("locks: %+v, %v", locks, err)
		}
		if entries, err := inspector.Entries([]uint64{2}); err != nil || entries[2].Name != "hot" {
			t.Errorf("entries: %+v, %v", entries, err)
		}
		reporting.abandon()
		if reports < 4 || reports > 6 {
			t.Errorf("%d reports in 5 s", reports)
		}
	})
}

func TestOversizedReportIsRefused(t *testing.T) {
	for _, wants := range [][]lockstate.Want{
		make([]lockstate.Want, lockstate.WantsMax+1),
		{{Entry: lockstate.Entry{Name: strings.Repeat("x", 256)}}},
	} {
		if err := (&ClientMsg{Report: &lockstate.Report{Wants: wants}}).validate(); !errors.Is(err, errors.KindInvalid) {
			t.Errorf("a report of %d wants: %v", len(wants), err)
		}
	}
}

func TestContentionFindsTheHotInodeInBoundedMemory(t *testing.T) {
	var c contention
	now := time.Now()
	for i := range 100_000 {
		c.add(now, LockID(100+i))
		if i > 50_000 && i%50 == 0 { // it turns hot when all counters are taken
			c.add(now, 7)
		}
		if n := len(c.slices[c.newest].counts); n > contentionKeys {
			t.Fatalf("%d counters", n)
		}
	}
	if top := c.top(now); len(top) > lockstate.ContendedMax || top[0].Inode != 7 || top[0].Revokes < 800 {
		t.Errorf("the most contended: %+v", top)
	}
	if top := c.top(now.Add(lockstate.ContentionPeriod)); len(top) != 0 {
		t.Errorf("after the period: %+v", top)
	}
}

// BenchmarkInspect lists 1,000 sessions, each of which waits for the next one's lock. The rows "sessions" and "locks"
// are the time for which the lock service pauses.
func BenchmarkInspect(b *testing.B) {
	const sessions = 1000
	table, now := NewTable(TableOptions{}, 1, 1), time.Now()
	for id := blockstore.WriterID(1); id <= sessions; id++ {
		table.Expect(now, id, time.Minute, false)
		table.setName(id, "host:/mnt/dfs (pid 1)")
		if err := table.Attach(now, id, 1); err != nil {
			b.Fatal(err)
		}
		if _, err := table.Claims(now, id, 1, &Claims{Done: true}); err != nil {
			b.Fatal(err)
		}
		table.Acquire(now, id, 1, []Request{{LockID(id), Exclusive}, {LockID(id - 1), Exclusive}})
		table.report(now, id, 1, &lockstate.Report{Usage: &lockstate.Usage{Counters: new(lockstate.Counters)}})
	}
	b.Run("sessions", func(b *testing.B) {
		for b.Loop() {
			table.listSessions(now, 0)
		}
	})
	b.Run("locks", func(b *testing.B) {
		for b.Loop() {
			table.listLocks(now)
		}
	})
	b.Run("sessions through JSON", func(b *testing.B) {
		for b.Loop() {
			var list []lockstate.Session
			if text, err := json.Marshal(table.listSessions(now, 0)); err != nil || json.Unmarshal(text, &list) != nil {
				b.Fatal("the list does not survive JSON")
			}
		}
	})
}
