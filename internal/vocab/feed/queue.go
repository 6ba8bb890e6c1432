package feed

import (
	"context"
	"sync"
	"time"
	"unsafe"

	"dfs/internal/base/chans"
)

const (
	// QueueBytesMax bounds a queue. That is about 60,000 notices with names of 20 bytes.
	QueueBytesMax = 8 << 20
	// BatchMax is the most notices in one message.
	BatchMax = 512
)

// Queue is a bounded queue of notices. It is safe for concurrent use.
type Queue struct {
	overflow string
	filled   chan struct{}

	mu         sync.Mutex
	head, tail *item
	bytes      int
}

// Queued is a notice with the time at which it entered a queue. Of merged notices, that is the last one's time.
type Queued struct {
	Notice
	Since time.Time
}

type item struct {
	Queued
	next *item
}

func (n *Notice) bytes() int {
	return int(unsafe.Sizeof(item{})) + len(n.At.Name) + len(n.To.Name) + len(n.Reason)
}

// NewQueue returns an empty queue. overflow is the reason of the gaps that it makes when it is full.
func NewQueue(overflow string) *Queue {
	return &Queue{overflow: overflow, filled: make(chan struct{}, 1)}
}

// Push appends notices, and never waits. Adjacent gaps become one, and so do equal notices, as in inotify.
func (q *Queue) Push(notices ...Notice) {
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, n := range notices {
		endsWithGap := q.tail != nil && q.tail.Kind == Gap
		limit := QueueBytesMax
		if endsWithGap && q.tail.Reason == q.overflow {
			limit /= 2 // or a slow reader would get a gap after each notice
		}
		if q.bytes+n.bytes() > limit {
			n = NewGap(q.overflow)
		}
		isRepeated := n.Kind == Gap && endsWithGap || q.tail != nil && q.tail.Notice == n
		if isRepeated {
			q.tail.Since = now
		} else {
			q.append(&item{Queued: Queued{n, now}})
		}
	}
	chans.Wake(q.filled)
}

func (q *Queue) append(last *item) {
	if q.tail == nil {
		q.head = last
	} else {
		q.tail.next = last
	}
	q.tail = last
	q.bytes += last.bytes()
}

// Filled has a value after a Push. A reader waits for it when it has found the queue empty.
func (q *Queue) Filled() <-chan struct{} { return q.filled }

// Await returns when a notice matches, or when ctx ends. It shows each queued or arriving notice to matches once, and
// removes none. Only the queue's one reader may call it.
func (q *Queue) Await(ctx context.Context, matches func(Queued) bool) {
	var shown *item
	for ctx.Err() == nil {
		if next, n := q.after(shown); next != nil {
			if matches(n) {
				return
			}
			shown = next
			continue
		}
		select {
		case <-q.filled:
		case <-ctx.Done():
		}
	}
}

// after returns the item that follows another, or the first one for nil, with a copy of its content.
func (q *Queue) after(previous *item) (next *item, n Queued) {
	q.mu.Lock()
	defer q.mu.Unlock()
	next = q.head
	if previous != nil {
		next = previous.next
	}
	if next != nil {
		n = next.Queued
	}
	return next, n
}

// Pop removes the oldest notice, if there is one.
func (q *Queue) Pop() (Queued, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := q.head
	if first == nil {
		return Queued{}, false
	}
	q.head = first.next
	if q.head == nil {
		q.tail = nil
	}
	q.bytes -= first.bytes()
	return first.Queued, true
}

// Take removes the oldest notices, up to limit.
func (q *Queue) Take(limit int) (notices []Notice) {
	for len(notices) < limit {
		n, ok := q.Pop()
		if !ok {
			break
		}
		notices = append(notices, n.Notice)
	}
	return notices
}

// Backlog returns the newest notice, and the size of all.
func (q *Queue) Backlog() (newest Queued, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.tail != nil {
		newest = q.tail.Queued
	}
	return newest, q.bytes
}

// Leaves returns the place that an inode has until its next queued move, removal or replacement.
func (q *Queue) Leaves(ino uint64) (Place, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for n := q.head; n != nil; n = n.next {
		switch {
		case n.Victim == ino:
			return n.To, true
		case n.Ino == ino && (n.Kind == Move || n.Kind == Delete):
			return n.At, true
		}
	}
	return Place{}, false
}
