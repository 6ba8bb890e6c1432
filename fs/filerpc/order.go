package filerpc

import (
	"context"
	stderrors "errors"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// A write with filepb.WriteInOrder waits until the file reaches its offset. The file's size is the only state of a
// stream, so the order holds on whichever node the client continues.

// orderWait bounds that wait while no write is applied. The predecessor may need the memory that the waiter holds.
const orderWait = 2 * time.Second

var errEarly = errors.New(errors.KindAgain, "the file does not reach the offset of this write yet")

// Write implements filepb.FilesServer.
func (s *Server) Write(ctx context.Context, r *filepb.WriteRequest) (*filepb.WriteResponse, error) {
	open, err := s.find(ctx, r.GetHandle(), false)
	if err != nil {
		return nil, err
	}
	if open.dir || !open.live() {
		return nil, errors.Of(errors.KindBadHandle)
	}
	if r.GetFlags()&filepb.WriteInOrder == 0 {
		return s.writeOnce(ctx, open, r)
	}
	for {
		wrote, lastFailed := open.wrote.next()
		out, err := s.writeOnce(ctx, open, r)
		if !stderrors.Is(err, errEarly) || lastFailed { // after a failure, nothing fills the gap
			return out, err
		}
		select {
		case <-wrote:
		case <-time.After(orderWait):
			return nil, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// checkOrder runs within Sessions.Once, which voids the write if the size seen here is lost with the session.
func (s *Server) checkOrder(ctx context.Context, open *handle, r *filepb.WriteRequest) error {
	if r.GetFlags()&filepb.WriteInOrder == 0 {
		return nil
	}
	e, err := s.fs.GetAttr(ctx, nil, open.ino)
	if err == nil && e.Attr.Size < r.GetOffset() {
		return errEarly
	}
	return err
}

// writeEvent wakes all who wait for the next write through a handle.
type writeEvent struct {
	mu         sync.Mutex
	waiting    chan struct{}
	lastFailed bool
}

func (e *writeEvent) next() (occurred <-chan struct{}, lastFailed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.waiting == nil {
		e.waiting = make(chan struct{})
	}
	return e.waiting, e.lastFailed
}

func (e *writeEvent) occur(result error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lastFailed = result != nil
	if e.waiting != nil {
		close(e.waiting)
		e.waiting = nil
	}
}
