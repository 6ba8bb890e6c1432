package fs

import (
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/fs/layout"
)

// What only a file's owner may do is checked here for a kernel's callers, too. The kernel asks for fresh attributes before it looks at a mode, but not
// before it looks at the owner or the group, which another mount may have changed.

// limited reports whether there is anything that c, which may be nil, is not allowed.
func (c *Caller) limited() bool { return c != nil && (c.Check || c.Kernel) && c.UID != 0 }

// capable reports whether c has one of Linux's CAP_* over in.
func (c *Caller) capable(capability int, in *layout.Inode) bool {
	return c.Task != nil && c.Task.Capable(capability, in.UID, in.GID)
}

func (c *Caller) inGroup(gid uint32) bool {
	return c.cred().InGroup(gid) || c.Task != nil && slices.Contains(c.Task.Groups(), gid)
}

// owns reports whether c may act as the owner of in.
func (c *Caller) owns(in *layout.Inode) bool {
	return !c.limited() || c.UID == in.UID || c.capable(unix.CAP_FOWNER, in)
}

// outsideGroup reports whether c may not make in run with its group.
func (c *Caller) outsideGroup(in *layout.Inode) bool {
	return c.limited() && !c.inGroup(in.GID) && !c.capable(unix.CAP_FSETID, in)
}

// mayChange reports whether c may set the mode, the owner, the group and the times that a names.
func (c *Caller) mayChange(in *layout.Inode, a SetAttr) bool {
	if !c.limited() {
		return true
	}
	owner := c.UID == in.UID
	chown := a.UID != nil && (!owner || *a.UID != in.UID)
	chgrp := a.GID != nil && (!owner || *a.GID != in.GID && !c.inGroup(*a.GID))
	if (chown || chgrp) && !c.capable(unix.CAP_CHOWN, in) {
		return false
	}
	chmod := a.Mode != nil && !(c.Kernel && clearsSetID(in.Mode, *a.Mode))
	if c.Check && a.Size == nil {
		// Without a truncation, clearing set-id bits is a chmod. And only the owner may touch one of the two times alone.
		if (a.KillPriv && c.clearSetID(in) != in.Mode || a.AtimeNow != a.MtimeNow) && !c.owns(in) {
			return false
		}
	}
	return !chmod && a.Atime == nil && a.Mtime == nil || c.owns(in)
}

// clearsSetID reports whether a change of mode takes set-id bits away and nothing else: so a kernel before 5.11 does in the name of whoever writes.
func clearsSetID(old, mode uint32) bool {
	changed := (old ^ mode) & 0o7777
	return changed != 0 && changed&^(old&(syscall.S_ISUID|syscall.S_ISGID)) == 0
}
