package fuse

import (
	"golang.org/x/sys/unix"

	"dfs/fs"
)

// kernelChecks reports whether the kernel checks modes and ACLs (default_permissions).
func (o *Options) kernelChecks() bool { return !o.Uncached || o.DefaultPermissions }

// checkLocalUse checks the uses of a file that the kernel serves without a request: opening a device or a FIFO,
// connecting to a socket, and watching a directory. Without default_permissions, fuse_permission allows them all.
// The LOOKUP is then the only request that can refuse them.
//
// A caller can avoid the LOOKUP with O_PATH. So a mount that must keep its users apart needs DefaultPermissions.
func (c *conn) checkLocalUse(r *inflight, name string, a *fs.Attr) error {
	if c.opt.kernelChecks() {
		return nil
	}
	var mask uint32
	switch a.Mode & unix.S_IFMT {
	case unix.S_IFCHR, unix.S_IFBLK, unix.S_IFIFO, unix.S_IFSOCK:
		mask = r.task.SpecialFileAccess()
	case unix.S_IFDIR:
		// The first two conditions keep /proc out of most path walks.
		if a.Mode&unix.S_IROTH == 0 && a.UID != r.caller.UID && r.task.Watches(name) {
			mask = unix.R_OK
		}
	}
	if mask == 0 || r.task.HasMountsBelow(name) { // see lookupFailed
		return nil
	}
	return c.fs.Access(r, &r.caller, a.Ino, mask)
}
