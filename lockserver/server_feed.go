package lockserver

import (
	"context"
	"fmt"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/feed"
)

const (
	// subscribersMax bounds the subscribers, each of which has a queue.
	subscribersMax = 64
	// obeyWait is how long a new subscriber waits for the sessions to announce. A later session causes a gap.
	obeyWait = 2 * time.Second
)

// reignFeed passes the sessions' notices on to the subscribers. Server.mu guards it.
type reignFeed struct {
	demand feed.Demand
	queues map[*feed.Queue]bool // false until the subscriber's wait for the sessions has ended
	moves  feed.Moves
}

// sessionFeed is what the leader knows of a session's notices, since the session's last hello.
type sessionFeed struct {
	isNew      bool        // the hello has opened the session, which therefore has changed nothing yet
	obeyed     feed.Demand // if this is the reign's demand, the session announces every change
	isComplete bool        // the session has sent its last notice, or its gap is published
}

// Subscribe fills q until ctx or the leadership ends, which ends the returned context. It returns once each later
// change will have a notice or a gap.
func (s *Server) Subscribe(ctx context.Context, q *feed.Queue) (context.Context, error) {
	r, err := s.addSubscriber(q)
	if err != nil {
		return nil, err
	}
	subscribed, end := context.WithCancel(r.ctx)
	context.AfterFunc(ctx, func() {
		end()
		r.do(func(time.Time) {
			delete(r.feed.queues, q)
			r.updateDemand()
		})
	})
	deadline := time.Now().Add(obeyWait)
	backoff := retry.Backoff{Min: time.Millisecond, Max: 20 * time.Millisecond}
	for isReady := false; !isReady; {
		if backoff.Wait(subscribed) != nil {
			return nil, errNotLeader()
		}
		r.do(func(now time.Time) {
			if _, isPresent := r.feed.queues[q]; isPresent {
				isReady = r.allObey() || now.After(deadline)
				r.feed.queues[q] = isReady
			}
		})
	}
	return subscribed, nil
}

func (s *Server) addSubscriber(q *feed.Queue) (*reign, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.reign
	switch {
	case r == nil:
		return nil, errNotLeader()
	case len(r.feed.queues) >= subscribersMax:
		return nil, errors.New(errors.KindBusy, "the feed has %d subscribers, which is its limit: "+
			"end a dfs watch, or a mount with the option notify", subscribersMax)
	case len(r.feed.queues) == 0:
		r.feed.queues = map[*feed.Queue]bool{}
	}
	r.feed.queues[q] = false
	r.updateDemand()
	return r, nil
}

// updateDemand tells the sessions that the first subscriber has come, or that the last one has left.
func (r *reign) updateDemand() {
	if isWanted := len(r.feed.queues) > 0; isWanted == r.feed.demand.IsOn() {
		return
	}
	r.feed.demand++
	r.feed.moves = feed.Moves{}
	for _, st := range r.streams {
		st.sendDemand()
	}
}

func (r *reign) allObey() bool {
	for _, s := range r.table.sessions {
		if !s.over && !s.isAbsent() && s.feed.obeyed != r.feed.demand {
			return false
		}
	}
	return true
}

func (r *reign) publish(notices ...feed.Notice) {
	corrected := notices[:0]
	for _, n := range notices {
		if r.feed.moves.Correct(&n) {
			corrected = append(corrected, n)
		}
	}
	for q, isReady := range r.feed.queues {
		if isReady {
			q.Push(corrected...)
		}
	}
}

func (r *reign) publishGap(s *session, what string) {
	r.publish(feed.NewGap(fmt.Sprintf("session %d of %s %s", s.id, s.label.name, what)))
}

// claimedSession returns the stream's session, or nil until its claims are accepted. A clerk ignores earlier messages.
func (st *serverStream) claimedSession() *session {
	if s := st.r.table.sessions[st.writer]; s != nil && s.stream == st.number && s.claims == nil {
		return s
	}
	return nil
}

func (st *serverStream) sendDemand() {
	s := st.claimedSession()
	if s == nil {
		return
	}
	if s.feed.isNew { // it gets this demand before its first lease
		s.feed.isNew = false
		s.feed.obeyed = st.r.feed.demand
	}
	st.out.Demand = st.r.feed.demand
	st.queued()
}

// takeAnnouncement publishes a session's notices.
func (st *serverStream) takeAnnouncement(a feed.Announcement) {
	r := st.r
	if !r.feed.demand.IsOn() {
		return
	}
	s := st.claimedSession()
	if s == nil {
		return
	}
	if a.Obeyed == r.feed.demand && s.feed.obeyed != a.Obeyed {
		s.feed.obeyed = a.Obeyed
		r.publishGap(s, "was out of contact")
	}
	for i := range a.Notices {
		a.Notices[i].Session = uint64(s.id)
	}
	if len(a.Notices) > 0 {
		r.publish(a.Notices...)
	}
}

// noteEnd takes a session's End. One without claims comes from EndDead, for a process that has crashed.
func (st *serverStream) noteEnd() {
	if s := st.claimedSession(); s != nil {
		s.feed.isComplete = s.feed.obeyed == st.r.feed.demand
	}
}

// ended is Table.Ended, with a gap if notices or announced changes may have been lost with the session.
func (r *reign) ended(now time.Time, id blockstore.WriterID, index uint64, quiet bool) {
	if s := r.table.sessions[id]; s != nil && !s.feed.isComplete && r.feed.demand.IsOn() {
		s.feed.isComplete = true
		r.publishGap(s, "has crashed or was fenced")
	}
	r.table.Ended(now, id, index, quiet)
}
