package fs

import (
	"context"
	"syscall"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// This file asks the rescue.Guard before a call destroys data.

// guard returns nil unless a session has lost something.
func (s *Server) guard() *rescue.Guard {
	if s.rescuer == nil || !s.rescuer.Guard.IsActive() {
		return nil
	}
	return &s.rescuer.Guard
}

// guardName precedes the removal or the replacement of ino, a name in dir. No inode may be locked.
func (ss *session) guardName(ctx context.Context, dir, ino uint64) error {
	g := ss.s.guard()
	if g == nil {
		return nil
	}
	err := g.CheckPutBack(ctx, &rescueSession{s: ss.s}, dir, ino)
	if err == nil {
		bctx, cancel := ss.bound(ctx)
		defer cancel()
		err = g.AwaitCopy(bctx, ino)
	}
	if errors.Is(err, errors.KindPermission) || errors.Is(err, errors.KindBusy) {
		ss.s.log.Warn("refused to remove or overwrite a file", "file", ss.path(ino), "cause", err)
	}
	return err
}

// guardFile is guardName for a call that has looked ino up before.
func (ss *session) guardFile(ctx context.Context, ino uint64) error {
	if ss.s.guard() == nil {
		return nil
	}
	e, _ := ss.lastEntry(ino)
	return ss.guardName(ctx, e.Dir, ino)
}

// guardOpen lets readers and appenders pass.
func (ss *session) guardOpen(ctx context.Context, ino uint64, flags uint32) error {
	onlyReads := flags&syscall.O_ACCMODE == syscall.O_RDONLY
	if flags&syscall.O_TRUNC == 0 && (onlyReads || appends(flags)) {
		return nil
	}
	return ss.guardFile(ctx, ino)
}

// guardBytes precedes a change of the bytes [off, end) through a descriptor. It does not wait: the kernel may hold
// pages that a revoke needs, and the rescue would wait behind that revoke.
func (ss *session) guardBytes(ino, off, end uint64) error {
	if g := ss.s.guard(); g != nil {
		return g.CheckOverwrite(ino, off, end)
	}
	return nil
}

// guardWrite lets a write-back pass, because the kernel would not repeat it. The copy then gets a mark.
func (ss *session) guardWrite(ino, off uint64, length int, w *writing) error {
	if w.atEnd || w.kind == IOWriteBack {
		return nil
	}
	return ss.guardBytes(ino, off, off+uint64(length))
}

// guardSetAttr is for a truncation by name, or through h.
func (ss *session) guardSetAttr(ctx context.Context, ino uint64, h *handle, a SetAttr) error {
	switch {
	case a.Size == nil:
		return nil
	case h == nil:
		return ss.guardFile(ctx, ino)
	}
	return ss.guardBytes(ino, *a.Size, layout.MaxFileSize)
}

// guardRename keeps the rest of a temporary file from replacing the whole old one. It also reports a loss to a rename
// that has waited through the end of the session.
func (ss *session) guardRename(ctx context.Context, r *renaming) error {
	if r.child == r.victim {
		return nil
	}
	g := ss.s.guard()
	replaces := r.victim != 0 && !r.noReplace
	isPartial := g != nil && g.IsPartial(r.child)
	if replaces && isPartial || r.hasWaited && ss.s.untold.has(r.child) {
		return errLost()
	}
	if replaces {
		return ss.guardName(ctx, r.newDir, r.victim)
	}
	return nil
}
