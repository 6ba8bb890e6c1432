package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeatsMax bounds the heartbeats on their way to one follower. Each has a connection of its own.
const heartbeatsMax = 6

// heartbeats keeps a lost packet from costing the leadership.
//
// Raft sends one heartbeat at a time. Behind a full queue of 300 ms, TCP needs a second to replace a lost packet, which
// is more than the leader's lease. So while a reply is late, further heartbeats follow on other connections, and raft
// gets whichever reply comes next. All heartbeats of a term are equal.
type heartbeats struct {
	send func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error
	late time.Duration // after which the next heartbeat follows
	wg   sync.WaitGroup

	mu     sync.Mutex
	idle   map[raft.ServerAddress]*heartbeatSeries // between raft's calls
	closed bool
}

// heartbeatSeries is the heartbeats of one term to one follower.
type heartbeatSeries struct {
	request  raft.AppendEntriesRequest
	replies  chan heartbeatReply // has room for all
	pending  int                 // heartbeats whose replies are not taken yet
	answered time.Time
}

type heartbeatReply struct {
	resp raft.AppendEntriesResponse
	err  error
}

// beat sends a heartbeat, and returns the next reply of the series.
func (h *heartbeats) beat(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest) heartbeatReply {
	s := h.take(target, args)
	defer h.giveBack(target, s)
	reply, arrived := s.takeArrived()
	if arrived {
		if s.pending > 0 { // otherwise the link is quick again, and each reply would stay one call behind
			h.start(id, target, s)
		}
		return reply
	}
	h.start(id, target, s)
	ticks := time.Tick(h.late)
	for {
		select {
		case reply := <-s.replies:
			s.note(reply)
			return reply
		case <-ticks:
			h.start(id, target, s)
		}
	}
}

// takeArrived returns the newest reply that has arrived since raft's last call. It drops failures.
func (s *heartbeatSeries) takeArrived() (newest heartbeatReply, arrived bool) {
	for len(s.replies) > 0 {
		reply := <-s.replies
		s.note(reply)
		if reply.err == nil {
			newest, arrived = reply, true
		}
	}
	return newest, arrived
}

func (s *heartbeatSeries) note(reply heartbeatReply) {
	s.pending--
	if reply.err == nil {
		s.answered = time.Now()
	}
}

// start sends one more heartbeat, unless heartbeatsMax are on their way. A silent follower gets one at a time.
func (h *heartbeats) start(id raft.ServerID, target raft.ServerAddress, s *heartbeatSeries) {
	isSilent := time.Since(s.answered) >= silenceMax
	if s.pending == heartbeatsMax || s.pending > 0 && isSilent {
		return
	}
	s.pending++
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		s.replies <- heartbeatReply{err: raft.ErrTransportShutdown}
		return
	}
	h.wg.Go(func() {
		var reply heartbeatReply
		reply.err = h.send(id, target, &s.request, &reply.resp)
		s.replies <- reply
	})
}

func (h *heartbeats) take(target raft.ServerAddress, args *raft.AppendEntriesRequest) *heartbeatSeries {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.idle[target]; s != nil && s.request.Term == args.Term {
		delete(h.idle, target)
		return s
	}
	return &heartbeatSeries{request: *args, replies: make(chan heartbeatReply, heartbeatsMax)}
}

func (h *heartbeats) giveBack(target raft.ServerAddress, s *heartbeatSeries) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.idle == nil {
		h.idle = map[raft.ServerAddress]*heartbeatSeries{}
	}
	h.idle[target] = s
}

// close waits for the heartbeats, whose connections the caller has closed.
func (h *heartbeats) close() {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.wg.Wait()
}
