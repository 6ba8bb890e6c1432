package fuse

import (
	"slices"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fuse/internal/procfs"
	"dfs/internal/base/errors"
)

// With Options.IDMap, the kernel names the caller only in a request that creates an inode, and gives the mapped ids
// there. That holds on every view of the mount, also on those without a mapping. See fuse_fill_creds in Linux.
//
// A request does not say through which view it came, so the caller's ids in /proc cannot be compared with a file's.
// The kernel's own permission checks must do. dfs only makes sure that they used the file's current owner.

// noID is FUSE_INVALID_UIDGID, the id in a request that names no caller.
const noID = ^uint32(0)

// idsOf returns the ids in a request, or else the unmapped ids of its sender. Those cost a read of /proc.
func idsOf(h *gofuse.InHeader) (uid, gid uint32) {
	if h.Uid == noID {
		if uid, gid, ok := (procfs.Task{PID: h.Pid}).IDs(); ok {
			return uid, gid
		}
	}
	return h.Uid, h.Gid
}

// checkIDMap refuses Options.IDMap where the kernel does not check permissions.
func checkIDMap(opt Options) error {
	if opt.IDMap && opt.Uncached {
		return errors.New(errors.KindInvalid, "a thin mount cannot have the option idmap, because the nodes need each "+
			"caller's ids: leave the option out, or make a full mount")
	}
	return nil
}

// snapshotChecks are the requests in which a snapshot checks rights that the kernel does not know. They get unmapped ids.
var snapshotChecks = []string{opLookup, "open", "opendir", "getxattr", "listxattr"}

// trustKernel lets the caller of r do what the kernel has allowed.
func (c *conn) trustKernel(r *inflight, h *gofuse.InHeader) {
	if !isLive(h.NodeId) && slices.Contains(snapshotChecks, r.op) {
		r.caller.UID, r.caller.GID = idsOf(h)
		r.task.UID = r.caller.UID
		return
	}
	r.checked = &checkedTask{Task: r.task}
	r.caller.Task = r.checked
	switch r.op {
	case "setattr", "setxattr", "removexattr":
		if owner, isKnown := c.owners.Load(h.NodeId); isKnown {
			r.checked.owner = new(owner.(gofuse.Owner))
		}
	case "open", "listxattr": // set-id bits and trusted.* depend on root, not on an owner
		if isRoot(r.task) {
			r.caller.UID = 0
		}
	}
}

func isRoot(t procfs.Task) bool {
	uid, _, ok := t.IDs()
	return ok && uid == 0
}

// checkedTask is a caller whose rights the kernel has checked.
type checkedTask struct {
	procfs.Task
	owner    *gofuse.Owner // of the request's inode, as the kernel knows it; nil if that does not matter
	outdated bool          // the inode has another owner by now
}

// Capable implements fs.Task. The kernel's decision counts unless another mount has changed the owner or the group.
func (t *checkedTask) Capable(_ int, uid, gid uint32) bool {
	t.outdated = t.owner != nil && *t.owner != gofuse.Owner{Uid: uid, Gid: gid} && !isRoot(t.Task)
	return !t.outdated
}

// ownerStatus is status for a request that only the inode's owner may make. ESTALE makes the kernel look the path up
// again, and check the call against the new owner.
func (c *conn) ownerStatus(r *inflight, err error) gofuse.Status {
	if r.checked != nil && r.checked.outdated && errors.Is(err, errors.KindPermission) {
		return gofuse.Status(unix.ESTALE)
	}
	return c.status(r, err)
}

// noteOwner records the owner in attributes that go to the kernel.
func (c *conn) noteOwner(node uint64, a *fs.Attr) {
	if c.opt.IDMap {
		c.owners.Store(node, gofuse.Owner{Uid: a.UID, Gid: a.GID})
	}
}
