package progress

import (
	"context"
	"fmt"
	"time"
)

var errStill = fmt.Errorf("no progress: %w", context.DeadlineExceeded)

// WithTimeout is context.WithTimeout, except that excused time does not count. The context has no deadline of its own.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	meter := new(Meter)
	ended, end := context.WithCancelCause(parent)
	stop := meter.AfterFunc(timeout, func() { end(errStill) })
	ctx, cancel := context.WithCancel(&timeoutContext{Context: meter.Attach(parent), ended: ended})
	return ctx, func() {
		stop()
		cancel()
		end(nil)
	}
}

// WithTimeoutWhile is WithTimeout for a wait whose transfer runs under another context. See Follow for moving.
func WithTimeoutWhile(parent context.Context, timeout time.Duration,
	moving func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := WithTimeout(parent, timeout)
	stop := Follow(ctx, moving)
	return ctx, func() {
		stop()
		cancel()
	}
}

// AfterFunc calls f once d has passed, not counting what m excuses from now on. f must not block, or call stop.
func (m *Meter) AfterFunc(d time.Duration, f func()) (stop func()) {
	end := time.Now().Add(d - m.Excused())
	return repeat(d, func() time.Duration {
		left := time.Until(end) + m.Excused()
		if left <= 0 {
			f()
		}
		return left
	})
}

// timeoutContext is the parent through which a standard context ends with context.DeadlineExceeded. It hides ended from
// Value, or its child would attach to that, and end with context.Canceled.
type timeoutContext struct {
	context.Context
	ended context.Context
}

func (c *timeoutContext) Done() <-chan struct{} { return c.ended.Done() }

func (c *timeoutContext) Err() error {
	err := c.ended.Err()
	if err != nil && context.Cause(c.ended) == errStill {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc saves the child a goroutine; see context.AfterFunc.
func (c *timeoutContext) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.ended, f) }
