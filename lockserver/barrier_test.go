package lockserver

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// syncingHolder is a Holder whose flushes end when the test sends their result.
type syncingHolder struct {
	*fakeHolder
	results chan error
	begun   atomic.Int32
}

func (h *syncingHolder) SyncAll(ctx context.Context) error {
	h.begun.Add(1)
	select {
	case err := <-h.results:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *fakeCluster) syncingClient(name string) (*client, *syncingHolder) {
	k := c.client(ClerkOptions{Name: name})
	h := &syncingHolder{fakeHolder: k.h, results: make(chan error)}
	k.SetHolder(h)
	return k, h
}

// startBarrier begins a barrier on the first node, and returns when all that follows at once has happened.
func (c *fakeCluster) startBarrier(limit time.Duration) <-chan error {
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(c.t.Context(), limit)
		defer cancel()
		done <- c.nodes[0].server.Barrier(ctx)
	}()
	synctest.Wait()
	return done
}

func mustWait(t *testing.T, barrier <-chan error) {
	t.Helper()
	select {
	case err := <-barrier:
		t.Fatalf("the barrier ended too early: %v", err)
	case <-time.After(time.Second):
	}
}

func mustPass(t *testing.T, barrier <-chan error) {
	t.Helper()
	if err := <-barrier; err != nil {
		t.Fatal(err)
	}
}

func TestBarrierWaitsForEveryFlush(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, first := c.syncingClient("a")
		b, second := c.syncingClient("b")
		c.client(ClerkOptions{}) // buffers nothing
		barrier := c.startBarrier(time.Minute)
		first.results <- nil
		second.results <- errors.Of(errors.KindIO)
		mustWait(t, barrier)
		a.must(LockRename, Exclusive) // locks move meanwhile
		b.must(LockRename, Exclusive)
		second.results <- nil
		mustPass(t, barrier)
	})
}

func TestBarrierNeedsAFlushThatBeganAfterIt(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		_, h := c.syncingClient("a")
		first, second, third := c.startBarrier(time.Minute), c.startBarrier(time.Minute), c.startBarrier(time.Minute)
		h.results <- nil
		mustPass(t, first)
		mustWait(t, second)
		h.results <- nil
		mustPass(t, second)
		mustPass(t, third)
		if n := h.begun.Load(); n != 2 {
			t.Errorf("%d flushes served three barriers, want 2", n)
		}
	})
}

func TestBarrierSurvivesABrokenStream(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		_, h := c.syncingClient("a")
		barrier := c.startBarrier(time.Minute)
		c.breakStreams()
		mustWait(t, barrier)
		close(h.results)
		mustPass(t, barrier)
	})
}

func TestBarrierWaitsUntilADeadSessionIsFenced(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		k, _ := c.syncingClient("a")
		k.abandon()
		mustPass(t, c.startBarrier(time.Minute))
		if sessions, err := c.nodes[0].server.Sessions(); err != nil || len(sessions) > 0 {
			t.Fatalf("live after the barrier: %v, %v", sessions, err)
		}
	})
}

func TestBarrierNamesAHungSession(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		k, _ := c.syncingClient("desk:/mnt")
		err := <-c.startBarrier(time.Minute)
		if !errors.Is(err, errors.KindTimeout) || !strings.Contains(err.Error(), "desk:/mnt") {
			t.Fatal(err)
		}
		if k.LeaseLeft() <= 0 {
			t.Error("the barrier cost the session its lease")
		}
	})
}

func TestBarrierEndsWithTheLeadership(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		c.syncingClient("a")
		barrier := c.startBarrier(time.Minute)
		c.elect(c.nodes[1])
		if err := <-barrier; !errors.Is(err, errors.KindNotLeader) {
			t.Fatal(err)
		}
	})
}

func TestSessionsAnnounceThemselvesToEachLeader(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		c.client(ClerkOptions{Name: "alive"})
		c.client(ClerkOptions{Name: "dead"}).abandon()
		c.elect(c.nodes[1])
		time.Sleep(time.Second)
		got, err := c.nodes[1].server.Sessions()
		if err != nil || len(got) != 2 {
			t.Fatal(got, err)
		}
		if got[0].Version == "" || got[0].Features != blockstore.AnnouncedFeatures() || got[1].Version != "" || got[1].Features != 0 {
			t.Errorf("sessions: %+v", got)
		}
	})
}
