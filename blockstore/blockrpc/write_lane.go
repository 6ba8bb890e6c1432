package blockrpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
)

const (
	bulkRecordBytes = 64 << 10

	// The log holds the bulk records that it can commit in laneTime.
	laneTime     = 200 * time.Millisecond
	laneBytesMin = 2 << 20
	// The shared limits apply for sharingLasts after another writer's second small record within that time.
	sharedLaneTime     = 50 * time.Millisecond
	sharedLaneBytesMin = 512 << 10
	sharingLasts       = 500 * time.Millisecond
)

// bulkLane queues large records in front of the log, where the small records of other writers can pass them. Inside the
// log nothing passes. The zero value is ready for use.
type bulkLane struct {
	mu             sync.Mutex
	inLog          int
	bytesPerSecond float64
	sharedUntil    time.Time
	waiting        []*laneTicket // oldest first

	histories sync.Map // the *laneHistory of each blockstore.WriterID that has a stream
}

// laneTicket is one bulk record's place in the lane.
type laneTicket struct {
	size     int
	admitted chan struct{}
	at       time.Time
	backlog  int // the bytes in the log at that time, with its own
}

// laneHistory is what the lane remembers of one writer.
type laneHistory struct{ lastBulk, lastSmall time.Time }

// follow returns a new history for a writer's stream. Until forget, the writer's shortcut shares it.
func (l *bulkLane) follow(writer blockstore.WriterID) (_ *laneHistory, forget func()) {
	history := new(laneHistory)
	l.histories.Store(writer, history)
	return history, func() { l.histories.CompareAndDelete(writer, history) }
}

// historyOf returns the history of a writer's stream, or else an empty one.
func (l *bulkLane) historyOf(writer blockstore.WriterID) *laneHistory {
	if history, ok := l.histories.Load(writer); ok {
		return history.(*laneHistory)
	}
	return new(laneHistory)
}

// enter returns when a record may be proposed. leave must follow when its outcome is known.
func (l *bulkLane) enter(ctx context.Context, writer *laneHistory, size int) (*laneTicket, error) {
	now := time.Now()
	l.mu.Lock()
	if size < bulkRecordBytes {
		if now.Sub(writer.lastSmall) < sharingLasts && now.Sub(writer.lastBulk) > sharingLasts {
			l.sharedUntil = now.Add(sharingLasts)
		}
		writer.lastSmall = now
		l.mu.Unlock()
		return nil, nil
	}
	t := &laneTicket{size: size, admitted: make(chan struct{})}
	writer.lastBulk, l.waiting = now, append(l.waiting, t)
	l.admit(now)
	l.mu.Unlock()
	select {
	case <-t.admitted:
		return t, nil
	case <-ctx.Done():
		l.leave(t, false)
		return nil, ctx.Err()
	}
}

func (l *bulkLane) leave(t *laneTicket, committed bool) {
	if t == nil {
		return
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.waiting, t); i >= 0 {
		l.waiting = slices.Delete(l.waiting, i, i+1)
		return
	}
	if l.inLog -= t.size; committed {
		sample := float64(t.backlog) / max(now.Sub(t.at), time.Millisecond).Seconds()
		l.bytesPerSecond += (sample - l.bytesPerSecond) / 8
	}
	l.admit(now)
}

func (l *bulkLane) admit(now time.Time) {
	limit := max(laneBytesMin, l.bytesPerSecond*laneTime.Seconds())
	if now.Before(l.sharedUntil) {
		limit = max(sharedLaneBytesMin, l.bytesPerSecond*sharedLaneTime.Seconds())
	}
	for len(l.waiting) > 0 && float64(l.inLog) < limit {
		t := l.waiting[0]
		l.waiting = l.waiting[1:]
		l.inLog += t.size
		t.at, t.backlog = now, l.inLog
		close(t.admitted)
	}
}
