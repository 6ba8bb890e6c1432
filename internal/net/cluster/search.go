package cluster

import (
	"iter"
	"maps"
	"time"
)

// Search asks several nodes concurrently, each at most once, and yields their replies as they arrive. K names a node
// and R is its reply, errors included. The caller decides whom to ask next and when it has heard enough: the search
// for the leader, a thin client's search for a file service and an administrator's survey differ only in that.
//
// The zero value is ready for use. A Search belongs to one goroutine at a time. Every reply must be taken, by Next or
// by Drain.
type Search[K comparable, R any] struct {
	asked   map[K]bool
	replies chan R
	pending int
}

// Ask runs ask on a new goroutine, unless node was asked before. The caller's context must bound ask.
func (s *Search[K, R]) Ask(node K, ask func() R) {
	if s.asked == nil {
		s.asked, s.replies = make(map[K]bool), make(chan R)
	}
	if s.asked[node] {
		return
	}
	s.asked[node] = true
	s.pending++
	replies := s.replies
	go func() { replies <- ask() }()
}

// Asked yields the nodes that were asked, in no particular order.
func (s *Search[K, R]) Asked() iter.Seq[K] { return maps.Keys(s.asked) }

// Pending is the number of replies that are not taken yet.
func (s *Search[K, R]) Pending() int { return s.pending }

// Next returns the next reply. It returns false if none is pending, or at the deadline. The zero time is no deadline.
func (s *Search[K, R]) Next(deadline time.Time) (reply R, ok bool) {
	if s.pending == 0 {
		return reply, false
	}
	var expired <-chan time.Time
	if !deadline.IsZero() {
		expired = time.After(time.Until(deadline))
	}
	select {
	case reply = <-s.replies:
		s.pending--
		return reply, true
	case <-expired:
		return reply, false
	}
}

// Drain waits for the pending replies and passes each to late.
func (s *Search[K, R]) Drain(late func(R)) {
	for ; s.pending > 0; s.pending-- {
		late(<-s.replies)
	}
}
