package fuse

import (
	"cmp"
	"golang.org/x/sys/unix"

	"dfs/fs"
)

// lasting does a change of names in the directory that r is about. On a mount with the option sync or dirsync it makes it durable, too: the
// kernel leaves that to the file system. What a thin client is answered is durable.
func (c *conn) lasting(r *inflight, change func() error) error {
	c.cache.Changing(r.ino)
	if c.opt.Uncached || !c.syncsNames(r) {
		return change()
	}
	if r.canceledBySleep.Load() {
		return r.Err()
	}
	h, err := c.fs.OpenDir(r, &r.caller, fs.Ino(r.ino)) // before: so it is told if the session ends in between and the change is lost
	if err != nil {
		return err
	}
	if err = change(); err == nil {
		c.beforeWait()
		// Not FsyncDir: that would also tell of what was lost before.
		if err = c.fs.SyncAll(r); r.Err() != nil && !r.canceledBySleep.Load() {
			err = nil // who is being killed takes no answer, but the kernel has to know of the change
		}
	}
	return cmp.Or(err, c.fs.ReleaseDir(r, h))
}

// syncsNames reports whether a request's change of names must be durable before the reply. An NFS server needs that
// without any option, because its clients take the reply as final.
func (c *conn) syncsNames(r *inflight) bool {
	return c.opt.MountFlags&(unix.MS_SYNCHRONOUS|unix.MS_DIRSYNC) != 0 || r.origin.Process().IsNFSServer()
}
