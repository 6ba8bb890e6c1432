package fuse

import (
	"slices"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/fs"
)

// Requests about attributes, extended attributes, symlinks and the file system as a whole.

func (c *conn) GetAttr(cancel <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	r := c.begin(cancel, &in.InHeader, "getattr")
	defer c.end(r)
	r.caller.UsesSize = in.Flags()&gofuse.FUSE_GETATTR_FH != 0
	if c.opensForFreeze(r) {
		c.freezes.Add(1)
		out.Attr = freezeAttr
		return gofuse.OK
	}
	freezes := c.freezes.Load()
	if err := c.passGate(r); err != nil {
		return c.status(r, err)
	}
	e, err := c.fs.GetAttr(r, &r.caller, fs.Ino(in.NodeId))
	if err != nil {
		return c.status(r, err)
	}
	if isOvertaken := r.ino == gofuse.FUSE_ROOT_ID && c.freezes.Load() != freezes; isOvertaken {
		return gofuse.Status(syscall.ESTALE)
	}
	c.fillAttrOut(r, &e, out)
	if r.caller.UsesSize {
		c.cache.SizeReplied(in.Pid)
	}
	return gofuse.OK
}

func (c *conn) Statx(cancel <-chan struct{}, in *gofuse.StatxIn, out *gofuse.StatxOut) gofuse.Status {
	r := c.begin(cancel, &in.InHeader, "statx")
	defer c.end(r)
	e, err := c.fs.GetAttr(r, &r.caller, fs.Ino(in.NodeId))
	if err != nil {
		return c.status(r, err)
	}
	a := &e.Attr
	c.noteOwner(r.ino, a)
	out.Statx = gofuse.Statx{
		Mask: unix.STATX_BASIC_STATS | unix.STATX_BTIME, Blksize: 4096, Nlink: a.Nlink, Uid: a.UID, Gid: a.GID,
		Mode: uint16(a.Mode), Ino: uint64(a.Ino), Size: a.Size, Blocks: a.Blocks,
		Atime: sxTime(a.Atime), Btime: sxTime(a.Btime), Ctime: sxTime(a.Ctime), Mtime: sxTime(a.Mtime),
		RdevMajor: unix.Major(uint64(a.Rdev)), RdevMinor: unix.Minor(uint64(a.Rdev)),
	}
	ttl := c.attrTimeout(r, &e, c.ttl())
	out.AttrValid, out.AttrValidNsec = uint64(ttl/time.Second), uint32(ttl%time.Second)
	return gofuse.OK
}

// snapshotAttrTTL lets the attributes from a lookup serve the call that made it. It bounds how long the cached pages of
// an open file outlive their snapshot.
const snapshotAttrTTL = 100 * time.Millisecond

// attrTimeout returns for how long the kernel may cache the attributes of e. That is at most ttl.
func (c *conn) attrTimeout(r *inflight, e *fs.Entry, ttl time.Duration) time.Duration {
	if !e.AttrCacheable {
		ttl = 0
	}
	if e.Attr.Mode&unix.S_IFMT == unix.S_IFDIR {
		return c.cache.DirAttrTimeout(r.mark, uint64(e.Attr.Ino), e.Attr.Ctime, ttl)
	}
	if !isLive(uint64(e.Attr.Ino)) {
		ttl = min(ttl, snapshotAttrTTL)
	}
	return c.cache.AttrTimeout(r.mark, uint64(e.Attr.Ino), ttl)
}

func sxTime(t time.Time) gofuse.SxTime {
	return gofuse.SxTime{Sec: uint64(t.Unix()), Nsec: uint32(t.Nanosecond())}
}

func (c *conn) SetAttr(cancel <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	r := c.begin(cancel, &in.InHeader, "setattr")
	defer c.end(r)
	var s fs.SetAttr
	var h fs.Handle
	if fh, ok := in.GetFh(); ok {
		h = fs.Handle(fh)
	}
	if mode, ok := in.GetMode(); ok {
		s.Mode = &mode
	}
	if uid, ok := in.GetUID(); ok {
		s.UID = &uid
	}
	if gid, ok := in.GetGID(); ok {
		s.GID = &gid
	}
	if size, ok := in.GetSize(); ok {
		s.Size = &size
	}
	s.AtimeNow, s.MtimeNow = in.Valid&gofuse.FATTR_ATIME_NOW != 0, in.Valid&gofuse.FATTR_MTIME_NOW != 0
	if in.Valid&gofuse.FATTR_ATIME != 0 && !s.AtimeNow {
		t := time.Unix(int64(in.Atime), int64(in.Atimensec))
		s.Atime = &t
	}
	if in.Valid&gofuse.FATTR_MTIME != 0 && !s.MtimeNow {
		t := time.Unix(int64(in.Mtime), int64(in.Mtimensec))
		s.Mtime = &t
	}
	s.KillPriv = in.Valid&gofuse.FATTR_KILL_SUIDGID != 0
	s.TakesBack = s.Size != nil && h != 0 && c.takesBack(r, in.Fh)
	var e fs.Entry
	var err error
	if s.TakesBack && c.opt.Uncached {
		e, err = c.fs.GetAttr(r, &r.caller, fs.Ino(in.NodeId)) // what was added stays: only a file server knows what others have
	} else {
		e, err = c.fs.SetAttr(r, &r.caller, fs.Ino(in.NodeId), h, s)
	}
	if err != nil {
		return c.ownerStatus(r, err)
	}
	c.noteOwner(r.ino, &e.Attr)
	fillAttr(&e.Attr, &out.Attr) // with timeout 0: the kernel takes them without a look at their age (see package dcache)
	if c.opt.Uncached {
		outdateMtime(&out.Attr)
	}
	return gofuse.OK
}

// outdateMtime changes the mtime in a thin mount's reply to SETATTR by a nanosecond, so that the next stat(2) finds
// another mtime. That stat returns the true one. Without this change:
//
//  1. sendfile(2) fills the page cache in spite of direct I/O, and another mount then overwrites the file.
//  2. fuse_do_setattr stores the reply's mtime, and keeps the pages.
//  3. No later reply has a new mtime, so FUSE_AUTO_INVAL_DATA never removes the stale pages.
//
// DropData could deadlock here, because a truncation blocks the write-back of dirty pages until its reply.
func outdateMtime(a *gofuse.Attr) { a.Mtimensec ^= 1 }

// takesBack reports whether a truncation is the kernel's own. After a write with O_DIRECT, or an asynchronous one, that was to make the file
// longer and failed it truncates the file to the size that it knows, which others may have changed since. It looks like an ftruncate(2).
// No write need have come: it may have failed on the caller's memory. But a worker of io_uring shows the call in which it was made, whatever it does now: its
// truncation is taken for the program's unless a write has failed here.
func (c *conn) takesBack(r *inflight, h uint64) bool {
	_, failed := c.failed.LoadAndDelete(h)
	call, ok := r.task.Syscall()
	return ok && slices.Contains(writeCalls[:], call.Number) && (failed || !r.task.IsRingWorker())
}

// writeCalls are the system calls in which files are written past the page cache.
var writeCalls = [...]int{unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2, unix.SYS_SPLICE, unix.SYS_SENDFILE,
	unix.SYS_IO_SUBMIT, unix.SYS_IO_URING_ENTER}

func (c *conn) Access(cancel <-chan struct{}, in *gofuse.AccessIn) gofuse.Status {
	r := c.begin(cancel, &in.InHeader, "access")
	defer c.end(r)
	return c.status(r, c.fs.Access(r, &r.caller, fs.Ino(in.NodeId), in.Mask))
}

func (c *conn) Readlink(cancel <-chan struct{}, h *gofuse.InHeader) ([]byte, gofuse.Status) {
	r := c.begin(cancel, h, "readlink")
	defer c.end(r)
	target, err := c.fs.Readlink(r, &r.caller, fs.Ino(h.NodeId))
	return []byte(target), c.status(r, err)
}

func (c *conn) GetXAttr(cancel <-chan struct{}, h *gofuse.InHeader, attr string, dest []byte) (uint32, gofuse.Status) {
	r := c.begin(cancel, h, "getxattr")
	defer c.end(r)
	value, err := c.fs.GetXattr(r, &r.caller, fs.Ino(h.NodeId), attr)
	if err != nil {
		return 0, c.status(r, err)
	}
	if len(value) > len(dest) {
		return uint32(len(value)), gofuse.ERANGE
	}
	return uint32(copy(dest, value)), gofuse.OK
}

func (c *conn) ListXAttr(cancel <-chan struct{}, h *gofuse.InHeader, dest []byte) (uint32, gofuse.Status) {
	r := c.begin(cancel, h, "listxattr")
	defer c.end(r)
	names, err := c.fs.ListXattr(r, &r.caller, fs.Ino(h.NodeId))
	if err != nil {
		return 0, c.status(r, err)
	}
	var list []byte
	for _, name := range names {
		list = append(append(list, name...), 0)
	}
	if len(list) > len(dest) {
		return uint32(len(list)), gofuse.ERANGE
	}
	return uint32(copy(dest, list)), gofuse.OK
}

// setxattrACLKillSGID is FUSE_SETXATTR_ACL_KILL_SGID: the caller is not in the file's group.
const setxattrACLKillSGID = 1

func (c *conn) SetXAttr(cancel <-chan struct{}, in *gofuse.SetXAttrIn, attr string, data []byte) gofuse.Status {
	r := c.begin(cancel, &in.InHeader, "setxattr")
	defer c.end(r)
	if uint32(len(data)) < in.Size {
		return gofuse.Status(syscall.EINVAL)
	}
	r.caller.KillPriv = in.SetXAttrFlags&setxattrACLKillSGID != 0
	return c.ownerStatus(r, c.fs.SetXattr(r, &r.caller, fs.Ino(in.NodeId), attr, append([]byte(nil), data[:in.Size]...), in.Flags))
}

func (c *conn) RemoveXAttr(cancel <-chan struct{}, h *gofuse.InHeader, attr string) gofuse.Status {
	r := c.begin(cancel, h, "removexattr")
	defer c.end(r)
	return c.ownerStatus(r, c.fs.RemoveXattr(r, &r.caller, fs.Ino(h.NodeId), attr))
}

func (c *conn) StatFs(cancel <-chan struct{}, h *gofuse.InHeader, out *gofuse.StatfsOut) gofuse.Status {
	r := c.begin(cancel, h, "statfs")
	defer c.end(r)
	c.awaitCloses(r)
	s, err := c.fs.StatFSAt(r, &r.caller, fs.Ino(h.NodeId))
	if err != nil {
		return c.status(r, err)
	}
	*out = gofuse.StatfsOut{Blocks: s.Blocks, Bfree: s.Free, Bavail: s.Avail, Files: s.Files, Ffree: s.FilesFree,
		Bsize: 4096, Frsize: 4096, NameLen: 255}
	return gofuse.OK
}
