package direct

import (
	"context"
	"slices"
	"time"
)

// pauseAfterFlush is how long the streams still wait when a revoke's flush has ended. In that time the other mount
// gets the lock, and those of the neighbouring files. For example, ls -l needs about 1 ms for each stat.
const pauseAfterFlush = 20 * time.Millisecond

// pause keeps bulk operations out while another mount takes the lock of a stream. Otherwise the writers would refill
// the queue at once, and the revoke of each further file would wait for all of it again. Queue.mu guards it.
//
// A pause belongs to the revoke that began it. Further revokes do not prolong it, so they cannot starve the streams.
type pause struct {
	over   chan struct{} // nil unless the streams are paused
	waited bool          // a writer has had to wait
}

// Yield prepares the revoke of a file's lock. If the queue has a delayed write to the file, Yield pauses the streams, and
// flushes all that they have written. The channel is closed when that flush has ended.
//
// The pause does not depend on the caller, because the revoke may wait for a page that a paused write has locked.
func (q *Queue) Yield(ino uint64) (flushed <-chan struct{}) {
	done := make(chan struct{})
	q.mu.Lock()
	defer q.mu.Unlock()
	if !slices.ContainsFunc(q.entries, func(e *entry) bool { return e.delayed() && e.pending.Ino == ino }) {
		close(done)
		return done
	}
	begins := q.pause.over == nil
	if begins {
		q.pause = pause{over: make(chan struct{})}
		q.limit.dismiss()
	}
	go func() {
		if gen, err := q.Drain(q.ctx, 0); err == nil {
			_ = q.Flush(q.ctx, gen) // the revoke's own flush reports an error
		}
		close(done)
		if begins {
			q.resume()
		}
	}()
	return done
}

// resume ends the pause. If no writer has been waiting, the mounts take turns with the file, and a delay would only
// slow both.
func (q *Queue) resume() {
	q.mu.Lock()
	waited := q.pause.waited
	q.mu.Unlock()
	if waited {
		time.Sleep(pauseAfterFlush)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	close(q.pause.over)
	q.pause.over = nil
}

// awaitResume returns when the streams are not paused.
func (q *Queue) awaitResume(ctx context.Context) error {
	q.mu.Lock()
	over := q.pause.over
	q.pause.waited = true
	q.mu.Unlock()
	if over == nil {
		return nil
	}
	return await(ctx, over)
}
