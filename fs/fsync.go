package fs

import (
	"context"

	"dfs/fs/layout"
	"dfs/lockserver"
)

// Fsync makes the file's data and attributes durable, whichever mount has changed them. That includes its names,
// because records are a prefix of what was done. So dataOnly changes nothing.
func (s *Server) Fsync(ctx context.Context, id Handle, dataOnly bool) error {
	h, err := s.handles.get(id)
	if err != nil {
		return err
	}
	if err := s.fsync(ctx, h); err != nil {
		return err
	}
	if endsThinWrite := clientRequestOf(ctx) != nil; endsThinWrite {
		return nil
	}
	return s.syncOthers(ctx, h)
}

// FsyncDir makes the directory durable; of the root, everything before it.
func (s *Server) FsyncDir(ctx context.Context, id Handle) error { return s.Fsync(ctx, id, false) }

// fsync makes this server's changes durable.
func (s *Server) fsync(ctx context.Context, h *handle) error {
	return s.do(ctx, func(ss *session) error {
		n := h.hold(ss)
		// This check is inside do, because the previous session may have just ended and lost data.
		if err := s.guard.takeLostSync(ctx, h); err != nil {
			return err
		}
		h.noteSync(ss)
		err := error(nil)
		if h.ino == layout.RootIno {
			err = ss.flush(ctx, 0)
		} else if n.lastGen.Load() != 0 {
			err = ss.flushNode(ctx, n)
		}
		if !h.kernel {
			return ss.replies.retryIfEnded(err)
		}
		return err
	})
}

// syncOthers makes another mount's changes of the file durable: that mount flushes them when its lock is revoked.
func (s *Server) syncOthers(ctx context.Context, h *handle) error {
	return s.do(ctx, func(ss *session) error {
		if h.ino == layout.RootIno && !ss.guard.inContact() { // in a dropout, a mount with nothing to send can still end
			return nil
		}
		if ss.be.Clerk.Held(lockserver.LockID(h.ino)) != lockserver.None {
			return ss.answer(ctx, false)
		}
		return ss.nodes.do1(ctx, shared(h.ino), func(*node) error { return ss.answer(ctx, false) })
	})
}

// noteSync notes an fsync for finishCommit.
func (h *handle) noteSync(ss *session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.kernel && len(h.owners) > 0 { // a thin client's changes are durable when they are answered
		h.syncedIn = ss
	}
}

func (h *handle) forgetSync() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.syncedIn = nil
}

// finishCommit precedes an unlock, a downgrade or a close. If the file was synced under its lock, it makes the file's
// directory durable. SQLite needs that:
//
//  1. It syncs the database, removes the journal without a sync, and unlocks. The commit has succeeded.
//  2. The link goes, and a fence undoes the removal.
//  3. The next reader finds the journal, and rolls the commit back.
func (s *Server) finishCommit(ctx context.Context, h *handle) error {
	h.mu.Lock()
	syncedIn := h.syncedIn
	isLocked := len(h.owners) > 0
	h.mu.Unlock()
	if syncedIn == nil || !isLocked {
		return nil
	}
	return s.do(ctx, func(ss *session) error {
		at, hasName := ss.guard.lastEntry(h.ino)
		if !hasName {
			return ss.flush(ctx, 0)
		}
		if ss != syncedIn && s.guard.untold.has(at.Dir) {
			return errLost()
		}
		if dir := ss.nodes.peek(at.Dir); dir != nil && dir.lastGen.Load() != 0 {
			return ss.flushNode(ctx, dir)
		}
		return nil
	})
}
