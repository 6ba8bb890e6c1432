package fs

import (
	"context"
	"sync"
	"time"
)

// bound limits a wait for the cluster to QuorumWait.
func (s *Server) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.opts.QuorumWait < 0 {
		return ctx, func() {}
	}
	b := &boundContext{Context: ctx, end: time.Now().Add(s.opts.QuorumWait)}
	return b, b.cancel
}

func (ss *session) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return ss.s.bound(ctx)
}

// clusterWaits is how the parts of a session wait for the cluster: they bound the wait, and pass its error through waited.
type clusterWaits interface {
	bound(ctx context.Context) (context.Context, context.CancelFunc)
	waited(ctx context.Context, err error, what string) error
}

// boundContext is context.WithDeadline, made when somebody first wants to wait for it: most operations find what they need at
// hand, and a timer costs more than some of them.
type boundContext struct {
	context.Context // the caller's, until made
	end             time.Time

	mu   sync.Mutex
	made context.Context
	stop context.CancelFunc
	over bool
}

func (b *boundContext) get() context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.made == nil {
		b.made, b.stop = context.WithDeadline(b.Context, b.end)
		if b.over {
			b.stop()
		}
	}
	return b.made
}

func (b *boundContext) cancel() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.over = true
	if b.stop != nil {
		b.stop()
	}
}

// Deadline implements context.Context.
func (b *boundContext) Deadline() (time.Time, bool) { return b.get().Deadline() }

// Done implements context.Context.
func (b *boundContext) Done() <-chan struct{} { return b.get().Done() }

// Err implements context.Context.
func (b *boundContext) Err() error { return b.get().Err() }

// Value implements context.Context. What derives a context from this one asks for Done first, and then finds the one made.
func (b *boundContext) Value(key any) any {
	b.mu.Lock()
	made := b.made
	b.mu.Unlock()
	if made == nil {
		made = b.Context
	}
	return made.Value(key)
}
