package console

import (
	"context"
	"sync"
	"time"
)

const (
	// refreshAfter is the usual least time between two queries of a source, however many visitors there are.
	refreshAfter = time.Second
	// queryTimeout is longer than a survey of nodes that do not reply.
	queryTimeout = 20 * time.Second
)

// reading is what a source knows.
type reading[T any] struct {
	value T
	at    time.Time // when value arrived; zero if none has
	err   error     // of the last query, which may be later than value
}

// source caches the result of one query. At most one query runs at a time, and it outlives the request that began it.
type source[T any] struct {
	ctx           context.Context
	query         func(context.Context) (T, error)
	rest, timeout time.Duration // between two queries, and of one

	mu        sync.Mutex
	last      reading[T]
	isRunning bool
	ended     time.Time     // of the last query
	done      chan struct{} // closed when the latest query has ended
}

func newSource[T any](ctx context.Context, query func(context.Context) (T, error)) *source[T] {
	return &source[T]{ctx: ctx, query: query, rest: refreshAfter, timeout: queryTimeout}
}

// refresh begins a query unless one runs or has just ended. The channel is closed once no query runs.
func (s *source[T]) refresh() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isRunning && time.Since(s.ended) >= s.rest {
		s.isRunning, s.done = true, make(chan struct{})
		go s.run()
	}
	return s.done
}

func (s *source[T]) run() {
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()
	value, err := s.query(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended, s.last.err, s.isRunning = time.Now(), err, false
	if err == nil {
		s.last.value, s.last.at = value, s.ended
	}
	close(s.done)
}

// read returns a fresh reading, or the last one when ctx ends.
func (s *source[T]) read(ctx context.Context) reading[T] {
	select {
	case <-s.refresh():
	case <-ctx.Done():
	}
	return s.cached()
}

// cached returns the last reading, and begins no query.
func (s *source[T]) cached() reading[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}
