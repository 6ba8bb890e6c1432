package lockserver

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

type subscriber struct {
	t     *testing.T
	queue *feed.Queue
	ctx   context.Context
	leave func()
}

func subscribe(t *testing.T, s *Server) subscriber {
	t.Helper()
	ctx, leave := context.WithCancel(t.Context())
	queue := feed.NewQueue("full")
	ctx, err := s.Subscribe(ctx, queue)
	if err != nil {
		t.Error(err)
	}
	return subscriber{t, queue, ctx, leave}
}

// want checks the notices that have arrived a second later.
func (s subscriber) want(want ...string) {
	s.t.Helper()
	time.Sleep(time.Second)
	var got []string
	for _, n := range s.queue.Take(100) {
		got = append(got, strings.TrimSpace(n.Kind.String()+" "+n.At.Name))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("got %q, want %q", got, want)
	}
}

func (k *client) change(kind feed.Kind, name string) {
	k.outbox.Add(feed.Notice{Kind: kind, Ino: 2, At: feed.Place{Dir: 1, Name: name}})
}

// withFeed starts with a session and a subscriber at the first of two nodes.
func withFeed(t *testing.T, script func(*testing.T, *fakeCluster, *client, subscriber)) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		a := c.client(ClerkOptions{})
		script(t, c, a, subscribe(t, c.nodes[0].server))
	})
}

func TestFeedSendsOnlyForSubscribers(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.client(ClerkOptions{})
		var sent atomic.Int32
		count := func(m *ClientMsg) bool {
			sent.Add(int32(len(m.Announcement.Notices)))
			return true
		}
		a.link.set(func(k *link) { k.onUp = count })
		for range 2 {
			a.change(feed.Create, "unwanted")
			first, second := subscribe(t, c.nodes[0].server), subscribe(t, c.nodes[0].server)
			first.leave()
			a.change(feed.Create, "wanted")
			second.want("create wanted")
			second.leave()
			first.want()
		}
		if sent.Load() != 2 {
			t.Errorf("%d notices were sent", sent.Load())
		}
	})
}

func TestFeedNoticesPrecedeReleases(t *testing.T) {
	withFeed(t, func(t *testing.T, c *fakeCluster, a *client, s subscriber) {
		a.must(1, Exclusive)
		a.h.inRevoke = func(LockID, Mode) { a.change(feed.Create, "a") }
		isReleased := false
		dropAfterRelease := func(m *ClientMsg) bool {
			passes := !isReleased
			isReleased = isReleased || len(m.Releases) > 0
			return passes
		}
		a.link.set(func(k *link) { k.onUp = dropAfterRelease })
		c.client(ClerkOptions{}).must(1, Exclusive)
		if n, _ := s.queue.Pop(); n.Kind != feed.Create || n.Session != uint64(a.Session().Writer) {
			t.Errorf("at the grant, the subscriber has %+v", n)
		}
	})
}

func TestFeedHasNoGapForANewOrClosedSession(t *testing.T) {
	withFeed(t, func(t *testing.T, c *fakeCluster, _ *client, s subscriber) {
		b := c.client(ClerkOptions{})
		b.change(feed.Modify, "first")
		b.change(feed.Modify, "merged")
		if err := b.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.want("modify first", "modify merged")
	})
}

func TestFeedCorrectsNames(t *testing.T) {
	withFeed(t, func(_ *testing.T, _ *fakeCluster, a *client, s subscriber) {
		from, to := feed.Place{Dir: 1, Name: "a"}, feed.Place{Dir: 1, Name: "b"}
		a.outbox.Add(feed.Notice{Kind: feed.Move, Ino: 2, At: from, To: to})
		a.change(feed.CloseWrite, "a")
		a.change(feed.Delete, "b")
		a.change(feed.CloseWrite, "a")
		s.want("move a", "close-write b", "delete b")
	})
}

func TestFeedGapForAFencedSession(t *testing.T) {
	withFeed(t, func(_ *testing.T, _ *fakeCluster, a *client, s subscriber) {
		a.link.set(func(k *link) { k.cut = true })
		time.Sleep(15 * time.Second)
		s.want("gap")
		s.want()
	})
}

func TestFeedGapForACrashedSession(t *testing.T) {
	withFeed(t, func(t *testing.T, c *fakeCluster, a *client, s subscriber) {
		a.link.set(func(k *link) { k.cut = true })
		if err := EndDead(t.Context(), &link{c: c}, a.Session()); err != nil {
			t.Fatal(err)
		}
		s.want("gap")
	})
}

func TestFeedGapForAReconnectedSession(t *testing.T) {
	withFeed(t, func(_ *testing.T, c *fakeCluster, a *client, s subscriber) {
		c.breakStreams()
		a.change(feed.Create, "a")
		s.want("gap", "create a")
	})
}

func TestFeedGapFollowsALateSession(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, resume := c.client(ClerkOptions{SilenceMax: 5 * time.Second}), make(chan struct{})
		a.link.set(func(k *link) { k.paused = resume })
		s := subscribe(t, c.nodes[0].server)
		a.change(feed.Create, "lost")
		s.want()
		close(resume)
		s.want("gap")
	})
}

// The subscriber itself queues the gap; see package feedconn.
func TestFeedEndsWithItsLeader(t *testing.T) {
	withFeed(t, func(t *testing.T, c *fakeCluster, a *client, s subscriber) {
		next := c.nodes[1].server
		if _, err := next.Subscribe(t.Context(), s.queue); !errors.Is(err, errors.KindNotLeader) {
			t.Errorf("a follower: %v", err)
		}
		c.elect(c.nodes[1])
		synctest.Wait()
		a.must(1, Shared)
		if s.ctx.Err() == nil || a.outbox.IsOn() {
			t.Errorf("the subscription: %v; the outbox is on: %v", s.ctx.Err(), a.outbox.IsOn())
		}
		s = subscribe(t, next)
		a.change(feed.Create, "a")
		s.want("create a")
	})
}

func TestFeedLimitsItsSubscribers(t *testing.T) {
	withFeed(t, func(t *testing.T, c *fakeCluster, _ *client, s subscriber) {
		server := c.nodes[0].server
		for range subscribersMax - 1 {
			subscribe(t, server)
		}
		if _, err := server.Subscribe(t.Context(), feed.NewQueue("")); !errors.Is(err, errors.KindBusy) {
			t.Errorf("beyond the limit: %v", err)
		}
		s.leave()
		s.want()
		subscribe(t, server)
	})
}
