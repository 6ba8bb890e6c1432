package fileserver

import (
	"context"
	stderrors "errors"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/history"
)

// reopenPause is the pause between attempts to open a new session after one was lost.
const reopenPause = 500 * time.Millisecond

// heal opens a new session whenever the last one was lost, until the file server ends; see Options.Ended.
func (f *FileServer) heal() {
	healing, end := context.WithCancelCause(f.ctx)
	defer end(nil)
	attach := func(ctx context.Context) error {
		err := f.attach(ctx)
		if other := f.history.Err(); err != nil && other != nil {
			end(other)
		}
		return err
	}
	if f.opt.HasOneSession {
		select {
		case <-healing.Done():
		case cause := <-f.lost:
			end(cause)
		}
	} else {
		h := healer{lost: f.lost, live: f.Live, leave: f.leaveCurrent, attach: attach, log: f.opt.Logger}
		h.run(healing)
	}
	if f.ctx.Err() != nil {
		return
	}
	_ = f.Server.Close(f.ctx) // without a session it has nothing to flush, and cannot fail
	f.isFenced = true
	if f.opt.Ended != nil {
		f.opt.Ended(context.Cause(healing))
	}
}

// admit lets the session use a leader only if that continues the history which the file server has seen.
func (b *backend) admit(ctx context.Context, leader grpc.ClientConnInterface, err error) error {
	if store := b.written.Load(); store != nil {
		b.history.NoteWrite(store.LastIndex())
	}
	if err == nil {
		err = b.history.Join(ctx, ctx, leader)
	} else if errors.Is(err, errors.KindForeign) {
		b.history.NoteOtherCluster()
	}
	if other := b.history.Err(); other != nil {
		return errors.New(errors.KindSessionEnded, "%w", other)
	}
	if stderrors.Is(err, history.ErrNotKept) {
		return errors.New(errors.KindSessionEnded, "%w", err)
	}
	return err
}

// leaveCurrent abandons the session that has ended, which becomes the next one's predecessor.
func (f *FileServer) leaveCurrent() {
	b := f.current()
	if clerk := b.clerk.Away(); clerk != nil {
		f.predecessor = clerk.AsPredecessor()
	}
	f.leave(b)
}

// healer replaces sessions that were lost. leave gives the present one up and does not wait for anything, attach opens the next.
type healer struct {
	lost   <-chan error
	live   func() bool
	leave  func()
	attach func(ctx context.Context) error
	log    *slog.Logger
}

func (h *healer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case cause := <-h.lost:
			if h.live() { // said of a session that was lost while it was being opened: another has come since
				continue
			}
			h.log.Info("the session has ended; opening a new one", "cause", cause)
		}
		h.leave()
		if !h.reopen(ctx) {
			return
		}
	}
}

// reopen opens a session, trying until ctx ends.
func (h *healer) reopen(ctx context.Context) bool {
	for {
		err := h.attach(ctx)
		if err == nil {
			h.log.Info("a new session is open")
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		h.log.Warn("could not open a new session; retrying", "error", err)
		if retry.Sleep(ctx, reopenPause) != nil {
			return false
		}
	}
}
