package fs

import (
	"syscall"

	"dfs/fs/layout"
)

// clearSetID returns the mode of in after c changes its content or owner. Set-group-id without group execute stays
// only if c is in the file's group or has CAP_FSETID. See setattr_should_drop_sgid in Linux.
func (c *Caller) clearSetID(in *layout.Inode) uint32 {
	mode := layout.KillPriv(in.Mode)
	if mode&syscall.S_ISGID != 0 && !in.IsDir() && c.outsideGroup(in) {
		mode &^= syscall.S_ISGID
	}
	return mode
}
