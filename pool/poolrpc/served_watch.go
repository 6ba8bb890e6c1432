package poolrpc

import (
	"context"
	"sync/atomic"
	"time"
)

// readWatch guards the reads that run on a connection's own goroutine. Handing a read to another goroutine would cost
// two wake-ups, and a timer for each read a third. So one timer runs from a read until the connection ends or rests.
//
// If the disk hangs, the connection's goroutine is stuck in a system call. The watch then ends the connection in its place.
type readWatch struct {
	ctx     context.Context // ends with the connection, or when a read makes no progress; nil while no timer runs
	cancel  func()          // ends ctx, but not the connection
	current atomic.Pointer[blockingRead]
	steps   atomic.Uint64 // rises with each read, and with each tick between reads
}

// blockingRead is a read that may outlast its context.
type blockingRead struct {
	work     diskWork
	patience time.Duration
	release  func() // frees the request's permit; further calls do nothing
}

// onDiskBlocking is Server.onDisk for such a read. ctx is the connection's context.
func (c *served) onDiskBlocking(ctx context.Context, r *blockingRead, read func(context.Context) error) error {
	w := &c.readWatch
	if w.ctx == nil {
		c.startReadWatch(ctx)
	}
	w.steps.Add(1)
	w.current.Store(r)
	err := read(w.ctx)
	w.current.Store(nil)
	if w.ctx.Err() != nil {
		return context.Cause(w.ctx) // even after a success, because abandon may have begun
	}
	if err == nil {
		c.server.countCompleted(r.work)
	}
	return err
}

func (c *served) startReadWatch(parent context.Context) {
	ctx, stop := watch(parent, c.readWatch.patience, c.readProgress)
	c.readWatch.ctx = ctx
	detach := context.AfterFunc(ctx, func() {
		stop()
		if r := c.readWatch.current.Load(); r != nil {
			c.abandon(r, context.Cause(ctx))
		}
	})
	c.readWatch.cancel = func() {
		detach()
		stop()
	}
}

// stop ends the timer until the next read.
func (w *readWatch) stop() {
	if w.ctx != nil {
		w.cancel()
		w.ctx = nil
	}
}

func (w *readWatch) patience() time.Duration {
	if r := w.current.Load(); r != nil {
		return r.patience
	}
	return patienceMax
}

func (c *served) readProgress() (own, shared uint64) {
	r := c.readWatch.current.Load()
	if r == nil {
		own = c.readWatch.steps.Add(1)
		return own, own
	}
	own = c.readWatch.steps.Load()
	return own, own + c.server.completedOf(r.work)
}

// abandon ends the connection without the help of its goroutine. Only a pipeline sends requests while it waits for a
// read. Closing the socket may then destroy the last frame, and the caller blames the same disk for the reset.
func (c *served) abandon(r *blockingRead, cause error) {
	r.release()
	c.fail(r.work.disk, cause)
	c.cancel()
	c.leave()
}
