package fileconn

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/sleep"
	"dfs/internal/wire/filepb"
)

const (
	// unlockWait bounds the undoing of a canceled lock request.
	unlockWait = 5 * time.Second
	// unlockWaitBeforeSleep replaces it when the machine is about to sleep.
	unlockWaitBeforeSleep = time.Second
	// lockWaitsMax is how many calls of one client may wait for a lock on a node. A connection carries 1024 calls
	// (cluster.ServerOptions). If all of them were such waits, the client could not release any lock.
	lockWaitsMax = 512
	// lockPoll is the interval at which further waiters poll.
	lockPoll = time.Second
)

// SetLock sets or releases a file lock. Without wait, a conflict is KindAgain. The lock lives on the node in use.
func (o *Open) SetLock(ctx context.Context, l *filepb.Lock, wait bool) (err error) {
	if sleep.HasCanceled(ctx) && l.GetType() != Unlock { // nothing is sent, so there is nothing to undo
		return errors.New(errors.KindInterrupted, "setting a file lock: the machine is about to sleep")
	}
	if wait {
		err = o.waitLock(ctx, l)
	} else {
		err = o.requestLock(ctx, l, false)
	}
	if err != nil && ctx.Err() != nil {
		o.undoLock(ctx, l)
	}
	return err
}

// waitLock waits for a lock on the node, or polls while too many calls wait there.
func (o *Open) waitLock(ctx context.Context, l *filepb.Lock) error {
	for pause := time.Duration(0); ; pause = lockPoll {
		select {
		case o.c.lockWaits <- struct{}{}:
			defer func() { <-o.c.lockWaits }()
			return o.requestLock(ctx, l, true)
		case <-time.After(pause):
		case <-ctx.Done():
			return errors.New(errors.KindOf(ctx.Err()), "waiting for a file lock: %w", ctx.Err())
		}
		if err := o.requestLock(ctx, l, false); !errors.Is(err, errors.KindAgain) {
			return err
		}
	}
}

// requestLock needs no request number, because setting a lock is idempotent.
func (o *Open) requestLock(ctx context.Context, l *filepb.Lock, wait bool) error {
	call := o.Call
	if wait {
		call = o.Wait
	}
	return call(ctx, "setlk", func(ctx context.Context, a *Attachment, h *filepb.Handle) error {
		// A lock that is set during a detour would be lost with the return.
		if err := o.c.awaitDetour(ctx, a, func(*Attachment) bool { return true }); err != nil {
			return err
		}
		if err := a.AwaitTidy(ctx); err != nil {
			return err
		}
		a.lockCalls.Add(1)
		_, err := a.Files.SetLock(ctx, &filepb.LockRequest{Handle: h, Lock: l, Wait: wait})
		if err == nil {
			o.NoteLock(a, l)
		}
		if replied := !Lost(err) && !errors.Is(err, errors.KindTimeout); replied {
			a.lockCalls.Add(-1)
		}
		return err
	})
}

// undoLock undoes a canceled request for l, which the node may have granted. The owner keeps the locks that it held
// before, or later calls report them as lost.
func (o *Open) undoLock(canceled context.Context, l *filepb.Lock) {
	wait := unlockWait
	if sleep.HasCanceled(canceled) {
		wait = unlockWaitBeforeSleep
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	before := []*filepb.Lock{l}
	if l.GetType() != Unlock {
		before = o.Held(l)
	}
	for _, held := range before {
		err := o.requestLock(ctx, held, false)
		mayStayWeaker := err != nil && ctx.Err() != nil && weakens(l, held)
		if mayStayWeaker || errors.Is(err, errors.KindAgain) { // another owner may have taken it
			o.LoseLocks(held)
		}
	}
}

// weakens reports whether l releases or downgrades the lock held.
func weakens(l, held *filepb.Lock) bool {
	const read, write = 0, 1
	return l.GetType() == Unlock || l.GetType() == read && held.GetType() == write
}
