package fs

import (
	"context"
	"syscall"
)

// This file has the steps of a sync of the whole mount.

// WriteBackMappings makes the kernel send the pages that shared mappings have changed.
//
// An fsync of the root writes no file's pages back, and sync(2) only starts that (SB_I_NO_DATA_INTEGRITY). FUSE shows
// neither mappings nor dirty pages, and its only way to ask for a write-back is an invalidation. So each file that
// could have a writable mapping loses its cached pages.
func (s *Server) WriteBackMappings(ctx context.Context) error {
	mappable := map[uint64]bool{}
	s.handles.each(func(h *handle) {
		if h.kernel && h.flags&syscall.O_ACCMODE == syscall.O_RDWR {
			mappable[h.ino] = true
		}
	})
	inv := s.kernel.Invalidator
	if inv == nil || len(mappable) == 0 {
		return nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ino := range mappable {
			inv.DropData(ino, 0, 0) // no lock is pinned, so this may wait for any request
		}
	}()
	return s.await(ctx, done, "waiting for the write-back of mappings")
}

// FlushMount is SyncMount without the report of an earlier loss.
func (s *Server) FlushMount(ctx context.Context) error {
	if err := s.guard.awaitDeferred(ctx); err != nil {
		return err
	}
	if ss := s.guard.settled(); ss != nil { // only a live session has dirty data
		return ss.guard.flushChanges(ctx)
	}
	return nil
}

// ReportLoss fails if an ended session has lost changes, and no sync has reported that yet.
// The report stays due unless isDelivered returns true.
func (s *Server) ReportLoss(isDelivered func() bool) error {
	s.guard.untold.mu.Lock()
	isDue := len(s.guard.untold.inos) > 0
	s.guard.untold.mu.Unlock()
	if !isDue {
		return nil
	}
	if isDelivered() {
		s.guard.untold.take(uint64(RootIno))
	}
	return errLost()
}
