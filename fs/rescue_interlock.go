package fs

import (
	"context"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// This file asks the rescue.Interlock before a call destroys data.

// interlockName precedes the removal or the replacement of ino, a name in dir. No inode may be locked.
func (g *sessionGuard) interlockName(ctx context.Context, dir, ino uint64) error {
	k := g.interlock()
	if k == nil {
		return nil
	}
	err := k.AwaitCopy(ctx, ino)
	if err == nil {
		err = k.CheckPutBack(ctx, &rescueSession{s: g.s}, dir, ino)
	}
	if errors.Is(err, errors.KindPermission) || errors.Is(err, errors.KindBusy) {
		g.s.log.Warn("refused to remove or overwrite a file", "file", g.path(ino), "cause", err)
	}
	return err
}

// interlockFile is interlockName for a call that has looked ino up before.
func (g *sessionGuard) interlockFile(ctx context.Context, ino uint64) error {
	if g.interlock() == nil {
		return nil
	}
	e, _ := g.lastEntry(ino)
	return g.interlockName(ctx, e.Dir, ino)
}

// interlockOpen lets readers and appenders pass.
func (g *sessionGuard) interlockOpen(ctx context.Context, ino uint64, flags uint32) error {
	onlyReads := flags&syscall.O_ACCMODE == syscall.O_RDONLY
	if flags&syscall.O_TRUNC == 0 && (onlyReads || appends(flags)) {
		return nil
	}
	return g.interlockFile(ctx, ino)
}

// interlockBytes precedes a change of the bytes [off, end) through a descriptor. It does not wait: the kernel may hold
// pages that a revoke needs, and the rescue would wait behind that revoke.
func (g *sessionGuard) interlockBytes(ino, off, end uint64) error {
	if k := g.interlock(); k != nil {
		return k.CheckOverwrite(ino, off, end)
	}
	return nil
}

// interlockSetAttr is for a truncation by name, or through h.
func (g *sessionGuard) interlockSetAttr(ctx context.Context, ino uint64, h *handle, a SetAttr) error {
	switch {
	case a.Size == nil:
		return nil
	case h == nil:
		return g.interlockFile(ctx, ino)
	}
	return g.interlockBytes(ino, *a.Size, layout.MaxFileSize)
}

// interlockRename keeps the rest of a temporary file from replacing the whole old one. It also reports a loss to a rename
// that has waited through the end of the session.
func (g *sessionGuard) interlockRename(ctx context.Context, r *renaming) error {
	if r.child == r.victim {
		return nil
	}
	k := g.interlock()
	replaces := r.victim != 0 && !r.noReplace
	isPartial := k != nil && k.IsPartial(r.child)
	if replaces && isPartial || r.hasWaited && g.untold.has(r.child) {
		return errLost()
	}
	if replaces && !r.exch {
		return g.interlockName(ctx, r.newDir, r.victim)
	}
	return nil
}
