package fs

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/progress"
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

// boundTransfer is bound for a wait that a slow link may prolong. Time does not count while a transfer under the
// returned context moves. A caller that waits for another task's transfer, as an fsync does for the log's, passes
// moving: time then does not count either while moving reports true. Other callers pass nil.
func (ss *session) boundTransfer(ctx context.Context, moving func(progress.Link) bool) (context.Context, context.CancelFunc) {
	boundAlready := moving == nil && ctx.Value(transferBoundKey{}) != nil
	if ss.s.opts.QuorumWait < 0 || boundAlready {
		return ctx, func() {}
	}
	b := &boundContext{Context: ctx, end: time.Now().Add(ss.s.opts.QuorumWait), link: ss.s.opts.Link, moving: moving}
	return b, b.cancel
}

// transferBoundKey marks a context that boundTransfer has bounded with nil for its argument moving. A nested bound of
// that kind would end later than the outer one, so it is left out.
type transferBoundKey struct{}

// clusterWaits is how the parts of a session wait for the cluster: they bound the wait, and pass its error through waited.
type clusterWaits interface {
	bound(ctx context.Context) (context.Context, context.CancelFunc)
	boundTransfer(ctx context.Context, moving func(progress.Link) bool) (context.Context, context.CancelFunc)
	waited(ctx context.Context, err error, what string) error
}

// boundContext is context.WithDeadline, made when somebody first wants to wait for it: most operations find what they need at
// hand, and a timer costs more than some of them.
type boundContext struct {
	context.Context // the caller's, until made
	end             time.Time
	link            progress.Link // nil unless it is of a transfer
	moving          func(progress.Link) bool

	mu   sync.Mutex
	made context.Context
	stop context.CancelFunc
	over bool
}

func (b *boundContext) get() context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.made == nil {
		b.made, b.stop = b.start()
		if b.over {
			b.stop()
		}
	}
	return b.made
}

func (b *boundContext) start() (context.Context, context.CancelFunc) {
	switch {
	case b.link == nil:
		return context.WithDeadline(b.Context, b.end)
	case b.moving == nil:
		return progress.WithTimeout(b.Context, time.Until(b.end))
	}
	return progress.WithTimeoutWhile(b.Context, time.Until(b.end), func() bool { return b.moving(b.link) })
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
	if key == (transferBoundKey{}) && b.link != nil && b.moving == nil {
		return b
	}
	b.mu.Lock()
	made := b.made
	b.mu.Unlock()
	if made == nil {
		made = b.Context
	}
	return made.Value(key)
}
