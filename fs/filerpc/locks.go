package filerpc

import (
	"context"
	"slices"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/base/fair"
	"dfs/internal/wire/filepb"
)

// lockCall is a SetLock or Flush under way.
type lockCall struct {
	ctx        context.Context
	cancel     context.CancelFunc
	attachment uint64        // see filepb.Handle
	over       chan struct{} // closed at its end
}

// supersedeLocked cancels the calls of owner that came over earlier connections than h, and refuses h if the client has
// used a later one. A client notices a broken connection long before the node does. Without this:
//
//  1. A request waits for a lock, and its connection breaks.
//  2. The client repeats it over a new connection, gets the lock, and releases it.
//  3. The first request is granted, and nobody will release that lock.
//
// A late unlock would likewise release a lock that the client has set since.
func (s *Server) supersedeLocked(ctx context.Context, h *filepb.Handle, owner uint64) error {
	c := s.clients[string(clientKey(ctx, h.GetClient()))]
	if c == nil || h.GetAttachment() == 0 {
		return nil
	}
	if h.GetAttachment() < c.attachment {
		return errors.New(errors.KindInvalid, "a lock request is void: its client has connected again since")
	}
	c.attachment = h.GetAttachment()
	for _, call := range s.locking[owner] {
		if call.attachment < c.attachment {
			call.cancel()
		}
	}
	return nil
}

// beginLock enters a SetLock of owner, which ends with done. It first waits for those whose caller has gone: what they are granted is let go, and
// that must not take away what the same owner sets after them.
// The call must run under the context that it returns.
func (s *Server) beginLock(ctx context.Context, h *filepb.Handle, owner uint64) (context.Context, func(), error) {
	s.mu.Lock()
	if err := s.supersedeLocked(ctx, h, owner); err != nil {
		s.mu.Unlock()
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	call := &lockCall{ctx: ctx, cancel: cancel, attachment: h.GetAttachment(), over: make(chan struct{})}
	before := slices.Clone(s.locking[owner])
	s.locking[owner] = append(s.locking[owner], call)
	s.mu.Unlock()
	done := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		cancel()
		close(call.over)
		s.locking[owner] = slices.DeleteFunc(s.locking[owner], func(c *lockCall) bool { return c == call })
		if len(s.locking[owner]) == 0 {
			delete(s.locking, owner)
		}
	}
	for _, c := range before {
		if c.ctx.Err() == nil {
			continue
		}
		select {
		case <-c.over:
		case <-ctx.Done():
			done()
			return nil, nil, errors.New(errors.KindOf(ctx.Err()), "waiting for the end of an earlier lock request: %w", ctx.Err())
		}
	}
	return ctx, done, nil
}

func (s *Server) TestLock(ctx context.Context, r *filepb.LockRequest) (*filepb.LockResponse, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	found, err := open.files.TestLock(ctx, open.h, lockOf(ctx, r))
	return &filepb.LockResponse{Lock: lockToWire(found)}, err
}

// lockOf is the lock that a request is about.
func lockOf(ctx context.Context, r *filepb.LockRequest) fs.FileLock {
	l := lockFromWire(r.GetLock())
	l.Owner = ownerOf(ctx, r.GetHandle().GetClient(), l.Owner)
	return l
}

func (s *Server) SetLock(ctx context.Context, r *filepb.LockRequest) (*filepb.Empty, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	l := lockOf(ctx, r)
	ctx, done, err := s.beginLock(ctx, r.GetHandle(), l.Owner)
	if err != nil {
		return nil, err
	}
	defer done()
	// The node's undo also releases what the owner held before, so a rival could get in before the client's retry.
	clientUndoes := r.GetHandle().GetAttachment() != 0
	if clientUndoes && ctx.Err() != nil { // its undo may have overtaken this request
		return nil, errors.New(errors.KindOf(ctx.Err()), "setting a file lock: %w", ctx.Err())
	}
	ctx = fair.WithHolder(ctx, open.payer)
	err = open.files.SetLock(ctx, open.h, l, r.GetWait())
	if err == nil && ctx.Err() != nil && l.Type != fs.LockUnlock && !clientUndoes {
		// Whoever asked has gone, and lets go what it was granted, too, if this is what it is told by (Remote.SetLock).
		l.Type = fs.LockUnlock
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseWait)
		defer cancel()
		err = open.files.SetLock(undo, open.h, l, false)
	}
	return &filepb.Empty{}, err
}
