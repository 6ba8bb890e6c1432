package filerpc

import (
	"context"
	"time"

	"dfs/fs"
	"dfs/internal/errors"
	"dfs/internal/fileconn"
	"dfs/internal/wire/filepb"
)

// Remote's calls about file locks. A lock lives on the node that it was set on.

// unlockWait bounds the undoing of a request for a lock that was broken off.
const unlockWait = 5 * time.Second

// lockWaitsMax is how many calls of one client wait for locks on a node at a time. A connection takes 1024 calls (cluster.ServerOptions): were all of them
// such waits, none could let a lock go.
const lockWaitsMax = 512

// lockPoll is how often those beyond lockWaitsMax ask.
const lockPoll = time.Second

// TestLock implements fs.FileSystem.
func (r *Remote) TestLock(ctx context.Context, h fs.Handle, l fs.FileLock) (found fs.FileLock, err error) {
	err = r.through(ctx, h, "getlk", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		out, err := a.Files.TestLock(ctx, &filepb.LockRequest{Handle: h, Lock: lockToWire(l)})
		found = lockFromWire(out.GetLock())
		return err
	})
	return found, err
}

// SetLock implements fs.FileSystem.
func (r *Remote) SetLock(ctx context.Context, h fs.Handle, l fs.FileLock, wait bool) error {
	o, err := r.open(h)
	if err != nil {
		return err
	}
	if wait {
		err = r.waitLock(ctx, o, l)
	} else {
		err = setLock(ctx, o, l, false)
	}
	if err != nil && ctx.Err() != nil {
		restore(o, l)
	}
	return err
}

// waitLock waits for a lock on the node, or asks for it now and then where too many wait there.
func (r *Remote) waitLock(ctx context.Context, o *fileconn.Open, l fs.FileLock) error {
	for pause := time.Duration(0); ; pause = lockPoll {
		select {
		case r.waits <- struct{}{}:
			defer func() { <-r.waits }()
			return setLock(ctx, o, l, true)
		case <-time.After(pause):
		case <-ctx.Done():
			return errors.New(errors.KindOf(ctx.Err()), "waiting for a file lock: %w", ctx.Err())
		}
		if err := setLock(ctx, o, l, false); !errors.Is(err, errors.KindAgain) {
			return err
		}
	}
}

func setLock(ctx context.Context, o *fileconn.Open, l fs.FileLock, wait bool) error {
	call := o.Call
	if wait {
		call = o.Wait
	}
	// Setting a lock twice is setting it once, and one that was held on a node that is gone fails the call.
	return call(ctx, "setlk", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		return set(ctx, o, a, &filepb.LockRequest{Handle: h, Lock: lockToWire(l), Wait: wait})
	})
}

// set sets a lock on the node of a, or lets it go, and notes that.
func set(ctx context.Context, o *fileconn.Open, a *fileconn.Attachment, r *filepb.LockRequest) error {
	if err := a.AwaitTidy(ctx); err != nil {
		return err
	}
	_, err := a.Files.SetLock(ctx, r)
	if err == nil {
		o.NoteLock(a, r.GetLock())
	}
	return err
}

// restore undoes a request for l that was broken off: whether l was granted before the node heard of that is unknown. What its owner held before it
// keeps, or is told that it is lost.
func restore(o *fileconn.Open, l fs.FileLock) {
	ctx, cancel := context.WithTimeout(context.Background(), unlockWait)
	defer cancel()
	before := []*filepb.Lock{lockToWire(l)}
	if l.Type != fs.LockUnlock {
		before = o.Held(before[0])
	}
	for _, held := range before {
		err := o.Call(ctx, "setlk", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error { // or it goes with the handle
			return set(ctx, o, a, &filepb.LockRequest{Handle: h, Lock: held})
		})
		if errors.Is(err, errors.KindAgain) { // another has it by now
			o.LoseLocks(held)
		}
	}
}
