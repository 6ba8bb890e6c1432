package fs

import (
	"context"
	"time"

	"dfs/fs/internal/pagecoherence"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/wal"
)

// A revoke takes no lock of the cluster and no ilock. Package pagecoherence has the diagram. The steps:
//
//  1. PrepareRevoke, while pins are still handed out: pause the streams and let their delayed writes reach the pool.
//     Meanwhile invalidate the kernel's pages or names.
//  2. Revoke, when no pin is left: invalidate what requests have left in the kernel since, until none runs.
//  3. Flush the log up to the inode's last generation. Take the inode out of the provisional copy, if there is one.
//  4. Invalidate the kernel's attributes, then the cached blocks and the inode.
//  5. Return. The clerk releases the lock, with the log index and whether the inode is open here.

// PrepareRevoke does step 1.
func (s *Server) PrepareRevoke(id lockserver.LockID, to lockserver.Mode) {
	ss := s.cur.Load()
	if ss == nil {
		return
	}
	ss.wanted.begin(id)
	if id.Fixed() {
		return
	}
	n := ss.nodes.get(uint64(id))
	defer ss.nodes.put(n)
	if all, writable := s.handles.count(n.ino); all > 0 {
		n.kernel.NoteHandOver(to, writable > 0)
	}
	flushed := ss.queue.Yield(n.ino)
	n.kernel.BeginRevoke(to)
	ss.flushEarly(n)
	n.kernel.Invalidate(to)
	<-flushed
}

// Revoke does steps 2 to 5.
func (s *Server) Revoke(id lockserver.LockID, to lockserver.Mode) (index uint64, open bool, err error) {
	ss := s.latest()
	if ss == nil || ss.hasReached(stateEnded) {
		return 0, false, errors.New(errors.KindSessionEnded, "revoke of %d: no session", id)
	}
	if id.Fixed() {
		ss.wanted.end(id)
		// What was done under a fixed lock has records of its own: all of them.
		if err := ss.revokeFlush(0); err != nil {
			return 0, false, err
		}
		return ss.nodes.lastIndex(), false, nil
	}
	n := ss.nodes.get(uint64(id))
	defer ss.nodes.put(n)
	n.hints.isLeaving.Store(to == lockserver.None)
	n.kernel.Drain(to)
	ss.wanted.end(id)
	if gen := n.lastGen.Load(); gen != 0 {
		ss.queue.Bypass(n.ino)
		if err := ss.revokeFlush(wal.Gen(gen)); err != nil {
			return 0, false, err
		}
	}
	if to == lockserver.None {
		ss.guard.supersedeCopy(ss.ctx, n.ino)
	}
	ss.nodes.invalidate(n, to)
	open = s.inUse(n.ino)
	return ss.nodes.revokeIndex(n), open, nil
}

// invalidate does step 4.
func (c *inodeCache) invalidate(n *node, to lockserver.Mode) {
	if in := n.in.Load(); in != nil {
		n.kernel.NoteSize(in.Size)
	}
	n.kernel.EndRevoke(to)
	if to == lockserver.None {
		n.readHints.Released(n.in.Load())
		n.in.Store(nil)
		n.data.Invalidate()
		c.ss.guard.oldPages.setKeeper(n.ino, nil)
	}
	n.hints.noteRevoke(to)
}

// revokeIndex is an index not below that of the last record that touched n.
func (c *inodeCache) revokeIndex(n *node) uint64 {
	if n.lastGen.Load() != 0 {
		return c.lastIndex()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.floor
}

func (c *inodeCache) lastIndex() uint64 {
	return max(c.ss.be.Store.LastIndex(), c.ss.queue.LastIndex())
}

// flushEarly has what is dirty of n on its way while the kernel's caches are dropped.
func (ss *session) flushEarly(n *node) {
	if gen := wal.Gen(n.lastGen.Load()); gen > ss.queue.Durable() {
		ss.spawn(func(ctx context.Context) { _ = ss.drain(ctx, gen) })
	}
}

// revokeFlush flushes until it is done or the session is over, or the log was closed because the file server's Close had
// no more time. It waits for the log, and for a bounded time for the pool.
func (ss *session) revokeFlush(gen wal.Gen) error {
	for {
		err := ss.drain(context.WithoutCancel(ss.ctx), gen)
		isLogClosed := errors.Is(err, errors.KindUnavailable) && ss.s.closed.Load()
		if err == nil || isSessionEnd(err) || ss.hasReached(stateEnded) || isLogClosed {
			return err
		}
		ss.s.log.Warn("could not flush dirty data before releasing a lock; retrying", "err", err)
		time.Sleep(100 * time.Millisecond)
	}
}

// LeaseExpired is called when the lease ran out: every operation looks at the lease when it answers, so there is nothing to do but to say so.
func (s *Server) LeaseExpired() {
	s.log.Warn("caches are suspended until the lease is renewed")
}

// VoidKernel implements KernelFS.
func (s *Server) VoidKernel() {
	if ss := s.cur.Load(); ss != nil {
		ss.nodes.voidKernel(s.handles.inodes(), 0)
	}
}

// voidKernel invalidates, in the background, all that the kernel holds of this session.
func (c *inodeCache) voidKernel(open []uint64, loss pagecoherence.Loss) {
	c.mu.Lock()
	files := make([]*pagecoherence.File, 0, len(c.byIno))
	for _, n := range c.byIno {
		files = append(files, &n.kernel)
	}
	c.mu.Unlock()
	c.ss.s.kernel.InvalidateAll(files, open, loss)
}

// sessionLost marks a descriptor whose session ended.
func (h *handle) sessionLost(dirty, mayGoOn bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if dirty && h.kernel { // a thin client is answered when it is durable: it has lost nothing
		h.lost = lossUntold
	}
	if !mayGoOn {
		h.loseLocks()
	}
	if h.n != nil {
		h.at = h.n.at.Load()
	}
	h.ss, h.n = nil, nil
}
