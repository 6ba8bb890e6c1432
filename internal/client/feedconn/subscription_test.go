package feedconn

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/lockpb"
)

// fakeLeader replies to one subscription as the test says.
type fakeLeader struct {
	lockpb.UnimplementedFeedServer
	replies  chan *lockpb.SubscribeResponse
	failures chan error
	warnings chan string
}

func (*fakeLeader) Info() cluster.Info {
	return cluster.Info{Node: "a", ClusterID: "test", Members: []cluster.Member{{Node: "a", Address: "a:1", Voter: true}},
		Leadership: membership.Leadership{Leader: "a", Address: "a:1", Self: true, Term: 1}}
}

func (l *fakeLeader) Subscribe(_ *lockpb.SubscribeRequest, stream lockpb.Feed_SubscribeServer) (err error) {
	for err == nil {
		select {
		case reply := <-l.replies:
			err = stream.Send(reply)
		case err = <-l.failures:
		case <-stream.Context().Done():
			err = stream.Context().Err()
		}
	}
	return err
}

func withLeader(t *testing.T, test func(*testing.T, *fakeLeader, *Subscription)) {
	withLeaderOver(t, progress.FixedLink{}, test)
}

func withLeaderOver(t *testing.T, link progress.Link, test func(*testing.T, *fakeLeader, *Subscription)) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeader{replies: make(chan *lockpb.SubscribeResponse), failures: make(chan error),
			warnings: make(chan string, 10)}
		listener, server := bufconn.Listen(1<<16), grpc.NewServer(cluster.ServerOptions(nil)...)
		cluster.Register(server, l)
		lockpb.RegisterFeedServer(server, l)
		go func() { _ = server.Serve(listener) }()
		defer server.Stop()
		dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
		nodes, err := cluster.Dial([]string{"a:1"}, cluster.Options{Dialer: dial})
		if err != nil {
			t.Fatal(err)
		}
		defer nodes.Close()
		s := subscribeOver(nodes, link, Options{Warn: func(text string) { l.warnings <- text }})
		defer s.Close()
		test(t, l, s)
	})
}

// create announces a file, and checks the kinds that s has queued by then.
func (l *fakeLeader) create(t *testing.T, s *Subscription, want string) {
	t.Helper()
	created := feed.Notice{Kind: feed.Create, Ino: 2, At: feed.Place{Dir: 1, Name: "a"}}
	l.replies <- &lockpb.SubscribeResponse{Notices: ToWire([]feed.Notice{created})}
	synctest.Wait()
	var kinds []feed.Kind
	for _, n := range s.Take(10) {
		kinds = append(kinds, n.Kind)
	}
	if fmt.Sprintf("%v", kinds) != want {
		t.Errorf("got %v, want %s", kinds, want)
	}
}

func TestEachBreakHasAGap(t *testing.T) {
	withLeader(t, func(t *testing.T, l *fakeLeader, s *Subscription) {
		l.failures <- errors.Of(errors.KindNotLeader)
		l.create(t, s, "[create]")
		l.failures <- errors.Of(errors.KindNotLeader)
		l.create(t, s, "[gap create]")
		l.create(t, s, "[create]")
		time.Sleep((missedMax + 2) * Heartbeat)
		l.create(t, s, "[gap create]")
		if len(l.warnings) > 0 {
			t.Errorf("a short break causes the warning %q", <-l.warnings)
		}
	})
}

func TestLateSubscriptionBeginsWithAGap(t *testing.T) {
	withLeader(t, func(t *testing.T, l *fakeLeader, s *Subscription) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Await(ctx); !errors.Is(err, errors.KindTimeout) {
			t.Errorf("Await: %v", err)
		}
		l.create(t, s, "[gap create]")
		l.create(t, s, "[create]")
	})
}

func TestRefusedSubscriptionKeepsItsLeader(t *testing.T) {
	withLeader(t, func(t *testing.T, l *fakeLeader, s *Subscription) {
		l.failures <- l.UnimplementedFeedServer.Subscribe(nil, nil)
		if err := s.Await(t.Context()); !errors.Is(err, errors.KindNotImpl) {
			t.Errorf("Await: %v", err)
		}
		if s.cluster.KnownLeader() == "" {
			t.Error("the leader was forgotten")
		}
		l.create(t, s, "[gap create]")
	})
}

func TestOnlyACrowdedLinkMayBeSilentForLonger(t *testing.T) {
	for name, c := range map[string]struct {
		link  progress.FixedLink
		beats time.Duration
	}{
		"crowded":       {link: progress.FixedLink{Delay: time.Second, IsSending: true}, beats: crowdedMissedMax},
		"far but idle":  {link: progress.FixedLink{Delay: time.Second}, beats: missedMax},
		"busy but fast": {link: progress.FixedLink{IsSending: true}, beats: missedMax},
	} {
		t.Run(name, func(t *testing.T) {
			withLeaderOver(t, c.link, func(t *testing.T, l *fakeLeader, s *Subscription) {
				l.create(t, s, "[create]")
				time.Sleep((c.beats - 1) * Heartbeat)
				l.create(t, s, "[create]")
				time.Sleep((c.beats + 2) * Heartbeat)
				l.create(t, s, "[gap create]")
			})
		})
	}
}
