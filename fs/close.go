package fs

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// closeReapWait bounds how long Close goes on freeing unlinked files. The leader frees the rest, see Collector.
const closeReapWait = 2 * time.Second

// SyncMount is an fsync of the root directory without a handle. It reports once that an ended session lost changes,
// and makes all other changes durable. With nothing dirty it returns at once, whether or not the cluster answers.
func (s *Server) SyncMount(ctx context.Context) error {
	if err := s.awaitDeferred(ctx); err != nil {
		return err
	}
	if ss := s.cur.Load(); ss != nil { // only a live session has dirty data
		if err := ss.flushChanges(ctx); err != nil {
			return err
		}
	}
	if s.untold.take(uint64(RootIno)) {
		return errLost()
	}
	return nil
}

// flushChanges is flush for the whole mount. In a gap it does not wait for records whose loss costs nothing, such as
// the pool's bookkeeping.
func (ss *session) flushChanges(ctx context.Context) error {
	if ss.be.Away == nil {
		return ss.flush(ctx, 0)
	}
	needed, giveUp := context.WithCancel(ctx)
	defer giveUp()
	defer progress.Follow(needed, func() bool {
		if !ss.inContact() && len(ss.lostInodes()) == 0 {
			giveUp()
		}
		return false
	})()
	err := ss.flush(needed, 0)
	if hasGivenUp := needed.Err() != nil && ctx.Err() == nil; hasGivenUp {
		return nil
	}
	return err
}

// Close flushes everything, gives unused space back and stops background work. The clerk, which revokes its locks
// through this Server, is the caller's to close after that. With nothing dirty, Close waits no longer than the lease.
func (s *Server) Close(ctx context.Context) error {
	ss := s.cur.Load()
	if ss == nil {
		s.markClosed(nil)
		return nil
	}
	err := ss.drain(ctx, 0)
	// Freeing makes dirty data, for which Close would have to wait. Without a cluster the orphan list keeps that work.
	reachable := err == nil && ss.space.close(ctx)
	if reachable {
		s.releaseKernelFiles()
		reaping, cancel := context.WithTimeout(ctx, closeReapWait)
		ss.reaper.awaitAll(reaping)
		cancel()
	}
	s.markClosed(ss)
	ss.isClosed.Store(true)
	ss.stop(errors.New(errors.KindUnavailable, "the file server is closed"))
	if reachable {
		err = ss.deleteEmptyOrphanList()
	}
	if err == nil {
		err = ss.be.Log.Flush(ctx, 0)
	}
	s.leftNoOrphans.Store(err == nil && !ss.orph.hasPages())
	ss.keepLost()
	go ss.freeCache()
	return err
}

// OrphansLeft implements lockserver.OrphanReporter. It is false after a Close that left no orphan list.
func (s *Server) OrphansLeft() bool { return !s.leftNoOrphans.Load() }

func (s *Server) markClosed(ss *session) {
	if !s.isClosed() {
		defer s.logDeferred()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.cur.CompareAndSwap(ss, nil)
	s.signalLocked()
}

// releaseKernelFiles closes the kernel's handles and forgets the unlinked inodes that the kernel still knew.
// Thin clients reopen their files through another server, so their unlinked files stay on the orphan list.
func (s *Server) releaseKernelFiles() {
	s.handles.each(func(h *handle) {
		if h.kernel {
			s.abandon(context.Background(), h.id)
		}
	})
	for _, ino := range s.known.all() {
		s.Forgotten(Ino(ino))
	}
}
