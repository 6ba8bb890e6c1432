// Package feedconn is the client of the leader's feed, and has the wire form of notices.
package feedconn

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/feed"
	"dfs/internal/wire/lockpb"
)

const (
	// Heartbeat is the longest time for which the leader sends nothing to a subscriber.
	Heartbeat = time.Second
	// missedMax is the number of missed heartbeats after which a subscriber looks for another leader. On a crowded
	// link it is crowdedMissedMax, because a batch of notices may still be arriving.
	missedMax, crowdedMissedMax = 5, 60
	// callWait bounds one attempt of a call, and one search for the leader.
	callWait = 10 * time.Second
)

// Options says what a subscription does with what it receives. The functions must not wait.
type Options struct {
	// Keep may change a notice, and reports whether to queue it. With nil, all are queued.
	Keep func(*feed.Notice) bool
	// Warn gets a sentence about changes that cannot be reported for now.
	Warn func(string)
}

// Subscription fills a queue with the cluster's notices. It follows the leader, and queues a gap after each break.
type Subscription struct {
	*feed.Queue
	cluster *cluster.Cluster
	link    progress.Link
	opt     Options
	stop    context.CancelFunc
	running sync.WaitGroup

	begun   chan struct{} // closed at the first reply
	refused chan error
	isLate  atomic.Bool // Await has given up, so its caller may have missed changes

	// These belong to run.
	isBegun, isBroken, hasWarned bool
}

// Subscribe starts a subscription in the background. Close must follow.
func Subscribe(cl *cluster.Cluster, opt Options) *Subscription {
	return subscribeOver(cl, cl.Link(), opt)
}

func subscribeOver(cl *cluster.Cluster, link progress.Link, opt Options) *Subscription {
	ctx, stop := context.WithCancel(context.Background())
	s := &Subscription{Queue: feed.NewQueue("changes came faster than they were reported"), cluster: cl, opt: opt, stop: stop,
		link: link, begun: make(chan struct{}), refused: make(chan error, 1)}
	s.running.Go(func() { s.run(ctx) })
	return s
}

// Await returns nil once each later change will have a notice or a gap. After an error the subscription keeps trying,
// and begins with a gap.
func (s *Subscription) Await(ctx context.Context) error {
	select {
	case <-s.begun:
		return nil
	case err := <-s.refused:
		return err
	case <-ctx.Done():
		s.isLate.Store(true)
		return errors.New(errors.KindOf(ctx.Err()), "no leader has replied among %s: see dfs status",
			strings.Join(cluster.Addresses(s.cluster.Members()), ","))
	}
}

// Close ends the subscription.
func (s *Subscription) Close() {
	s.stop()
	s.running.Wait()
}

func (s *Subscription) run(ctx context.Context) {
	for {
		err := s.follow(ctx)
		if ctx.Err() != nil {
			return
		}
		pause := 100 * time.Millisecond
		if isLeaderLost(err) {
			s.isBroken = s.isBroken || s.isBegun
		} else {
			s.noteRefusal(err)
			pause = 2 * time.Second
		}
		if retry.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// isLeaderLost reports whether to look for another leader. Any other error is the leader's refusal.
func isLeaderLost(err error) bool {
	switch errors.KindOf(err) {
	case errors.KindNotLeader, errors.KindUnavailable, errors.KindTimeout, errors.KindInterrupted:
		return true
	}
	return false
}

func (s *Subscription) noteRefusal(err error) {
	if !s.isBegun && !s.isBroken {
		s.refused <- err
	}
	s.isBroken = true
	s.warnOnce(err)
}

func (s *Subscription) warnOnce(cause error) {
	if s.isBegun && !s.hasWarned {
		s.hasWarned = true
		s.opt.Warn("changes are not reported for now: " + cause.Error())
	}
}

// follow receives from one leader until the stream breaks.
func (s *Subscription) follow(ctx context.Context) (err error) {
	searching, endSearch := context.WithTimeout(ctx, callWait)
	defer endSearch()
	conn, leader, err := s.cluster.Leader(searching)
	if err != nil {
		if ctx.Err() == nil {
			s.warnOnce(err)
		}
		return err
	}
	defer func() {
		if isLeaderLost(err) { // the cluster's other users wait for each search
			s.cluster.InvalidateLeader(leader.Address)
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var missed atomic.Int32
	s.running.Go(func() { // it counts beats, not time, so that a pause of this process ends no stream
		defer cancel()
		for retry.Sleep(ctx, Heartbeat) == nil && missed.Add(1) <= s.beatsToMiss() {
			s.cluster.Used() // to learn of new nodes
		}
	})
	stream, err := lockpb.NewFeedClient(conn).Subscribe(ctx, &lockpb.SubscribeRequest{})
	if err != nil {
		return err
	}
	for {
		reply, err := stream.Recv()
		if err != nil {
			return err
		}
		missed.Store(0)
		s.take(reply)
	}
}

func (s *Subscription) beatsToMiss() int32 {
	if progress.IsCrowded(s.link) {
		return crowdedMissedMax
	}
	return missedMax
}

func (s *Subscription) take(reply *lockpb.SubscribeResponse) {
	if s.isBroken || !s.isBegun && s.isLate.Load() {
		s.Push(feed.NewGap("the leader has changed, or the connection to it was lost"))
	}
	s.isBroken, s.hasWarned = false, false
	if !s.isBegun {
		s.isBegun = true
		close(s.begun)
	}
	for _, n := range FromWire(reply.GetNotices()) {
		if s.opt.Keep == nil || s.opt.Keep(&n) {
			s.Push(n)
		}
	}
}

// Resolve returns the inode of the directory with a clean absolute path. Errors: KindNotExist, KindNotDir.
func (s *Subscription) Resolve(ctx context.Context, path string) (ino uint64, err error) {
	err = s.cluster.AskLeader(ctx, callWait, func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := lockpb.NewFeedClient(conn).Resolve(ctx, &lockpb.ResolveRequest{Path: []byte(path)})
		ino = reply.GetIno()
		return err
	})
	return ino, err
}

// Locate returns the name of a directory, as far as the sessions have flushed. Errors: KindNotExist.
func (s *Subscription) Locate(ctx context.Context, dir uint64) (at feed.Place, err error) {
	err = s.cluster.AskLeader(ctx, callWait, func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := lockpb.NewFeedClient(conn).Locate(ctx, &lockpb.Directory{Ino: dir})
		at = placeFromWire(reply)
		return err
	})
	return at, err
}
