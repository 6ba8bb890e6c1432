package fs

import (
	"context"
	"syscall"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// This file asks the rescue.Interlock before a call destroys data.

// interlock returns nil unless a session has lost something.
func (s *Server) interlock() *rescue.Interlock {
	if s.rescuer == nil || !s.rescuer.Interlock.IsActive() {
		return nil
	}
	return &s.rescuer.Interlock
}

// interlockName precedes the removal or the replacement of ino, a name in dir. No inode may be locked.
func (ss *session) interlockName(ctx context.Context, dir, ino uint64) error {
	k := ss.s.interlock()
	if k == nil {
		return nil
	}
	err := k.AwaitCopy(ctx, ino)
	if err == nil {
		err = k.CheckPutBack(ctx, &rescueSession{s: ss.s}, dir, ino)
	}
	if errors.Is(err, errors.KindPermission) || errors.Is(err, errors.KindBusy) {
		ss.s.log.Warn("refused to remove or overwrite a file", "file", ss.path(ino), "cause", err)
	}
	return err
}

// interlockFile is interlockName for a call that has looked ino up before.
func (ss *session) interlockFile(ctx context.Context, ino uint64) error {
	if ss.s.interlock() == nil {
		return nil
	}
	e, _ := ss.lastEntry(ino)
	return ss.interlockName(ctx, e.Dir, ino)
}

// interlockOpen lets readers and appenders pass.
func (ss *session) interlockOpen(ctx context.Context, ino uint64, flags uint32) error {
	onlyReads := flags&syscall.O_ACCMODE == syscall.O_RDONLY
	if flags&syscall.O_TRUNC == 0 && (onlyReads || appends(flags)) {
		return nil
	}
	return ss.interlockFile(ctx, ino)
}

// interlockBytes precedes a change of the bytes [off, end) through a descriptor. It does not wait: the kernel may hold
// pages that a revoke needs, and the rescue would wait behind that revoke.
func (ss *session) interlockBytes(ino, off, end uint64) error {
	if k := ss.s.interlock(); k != nil {
		return k.CheckOverwrite(ino, off, end)
	}
	return nil
}

// interlockSetAttr is for a truncation by name, or through h.
func (ss *session) interlockSetAttr(ctx context.Context, ino uint64, h *handle, a SetAttr) error {
	switch {
	case a.Size == nil:
		return nil
	case h == nil:
		return ss.interlockFile(ctx, ino)
	}
	return ss.interlockBytes(ino, *a.Size, layout.MaxFileSize)
}

// interlockRename keeps the rest of a temporary file from replacing the whole old one. It also reports a loss to a rename
// that has waited through the end of the session.
func (ss *session) interlockRename(ctx context.Context, r *renaming) error {
	if r.child == r.victim {
		return nil
	}
	k := ss.s.interlock()
	replaces := r.victim != 0 && !r.noReplace
	isPartial := k != nil && k.IsPartial(r.child)
	if replaces && isPartial || r.hasWaited && ss.s.untold.has(r.child) {
		return errLost()
	}
	if replaces && !r.exch {
		return ss.interlockName(ctx, r.newDir, r.victim)
	}
	return nil
}
