package fs

import (
	"context"
	"syscall"
)

// A whiteout is a character device with the number 0:0. overlayfs uses one to hide a name of a lower layer.

// isWhiteout reports whether mknod(2) would make a whiteout, which needs no privilege.
func isWhiteout(mode, rdev uint32) bool { return mode&typeMask == syscall.S_IFCHR && rdev == 0 }

// leaveWhiteout points the old name of a rename with RENAME_WHITEOUT at a new whiteout, in the rename's own record.
func (ss *session) leaveWhiteout(ctx context.Context, t *tx, r *renaming, whiteout *node) error {
	d := t.dir(ctx, r.dn)
	if _, err := ss.newFile(ctx, t, r.dn, d.In, whiteout, making{c: r.c, mode: syscall.S_IFCHR}); err != nil {
		return err
	}
	return d.Replace(r.name, whiteout.ino, syscall.S_IFCHR)
}
