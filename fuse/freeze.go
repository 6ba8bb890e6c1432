package fuse

import (
	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file lets the host of a virtual machine freeze that machine's disks while the cluster is out of reach.
//
// QEMU's guest agent opens the root of each mount that has a block device, and tries FIFREEZE. It skips a FUSE mount,
// for which the kernel returns EOPNOTSUPP. But if the open fails, it freezes no disk at all. That open sends a GETATTR
// for the check of permissions, and an OPENDIR. Without a lease, both get replies that say nothing about the tree.
//
// The kernel ignores the reply to a GETATTR that was sent before it got the placeholder (fuse_change_attributes), and
// would check that caller against the placeholder. So such a request gets ESTALE, and its call starts again.

const (
	guestAgent = "qemu-ga"
	// freezeHandle is no handle of the file server, so it lists nothing.
	freezeHandle = 0
)

// freezeAttr is the placeholder for the root's attributes. It expires at once, and admits only root, without an ACL.
var freezeAttr = gofuse.Attr{Ino: gofuse.FUSE_ROOT_ID, Mode: unix.S_IFDIR | 0o700, Nlink: 2}

// opensForFreeze reports whether r belongs to an open by the guest agent that would wait for the cluster.
func (c *conn) opensForFreeze(r *inflight) bool {
	isRootAtRoot := r.ino == gofuse.FUSE_ROOT_ID && r.task.UID == 0
	if !isRootAtRoot || c.opt.Uncached || c.fs.LeaseLeft() > 0 || r.task.Name() != guestAgent {
		return false
	}
	call, isKnown := r.task.Syscall()
	return !isKnown || call.Number == unix.SYS_OPENAT
}
