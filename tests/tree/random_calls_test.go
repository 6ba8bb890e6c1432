package tree

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fs/layout"
)

var randomCalls = []func(*comparison){
	(*comparison).mkdir, (*comparison).mknod, (*comparison).create, (*comparison).symlink, (*comparison).remove,
	(*comparison).remove, (*comparison).rename, (*comparison).list,
	onFile((*comparison).link), onFile((*comparison).chmod), onFile((*comparison).chown), onFile((*comparison).touch),
	onFile((*comparison).truncate), onFile((*comparison).access), onFile((*comparison).open), onFile((*comparison).open),
	onFile((*comparison).setXattr), onFile((*comparison).getXattr), onFile((*comparison).removeXattr),
}

var xattrNames = []string{
	"user.a", "trusted.a", "security.capability", layout.XattrACLAccess, layout.XattrACLDefault, "user.a\x00b",
}

func (f twin) is(kind uint32) bool { return f.Mode&unix.S_IFMT == kind }

func (c *comparison) name() string { return pick(c.rnd, "a", "b", "c", "d", "e", "f\xff") }

func (c *comparison) mode() uint32 {
	return pick(c.rnd, 0o777, 0o777, 0o775, 0o744, 0o666, 0o600, c.rnd.Uint32N(0o1000)) | pick(c.rnd, 0, c.rnd.Uint32N(8))<<9
}

// dir walks to a random directory.
func (c *comparison) dir() twin {
	dir := c.root()
	for range c.rnd.IntN(3) {
		if f, ok := c.lookup(dir, c.name()); ok && f.is(unix.S_IFDIR) {
			dir = f
		}
	}
	return dir
}

// onFile applies a call to a random file or directory, and compares the attributes afterwards.
func onFile(call func(*comparison, twin)) func(*comparison) {
	return func(c *comparison) {
		if f, ok := c.lookup(c.dir(), c.name()); ok && !f.is(unix.S_IFLNK) {
			call(c, f)
			c.sameAttr(f)
		}
	}
}

func (c *comparison) mkdir() {
	dir, name, mode := c.dir(), c.name(), c.mode()&0o1777
	_, err := c.files.Mkdir(c.ctx, c.Caller, dir.Ino, name, mode)
	c.same(fmt.Sprintf("mkdir %s %o", name, mode), err, func() error { return unix.Mkdirat(dir.fd, name, mode) })
	c.lookup(dir, name)
}

func (c *comparison) mknod() {
	const null = 1<<8 | 3
	dir, name := c.dir(), c.name()
	mode := c.mode() | pick[uint32](c.rnd, 0, unix.S_IFREG, unix.S_IFIFO, unix.S_IFCHR, unix.S_IFDIR, unix.S_IFLNK)
	_, err := c.files.Mknod(c.ctx, c.Caller, dir.Ino, name, mode, null)
	c.same(fmt.Sprintf("mknod %s %o", name, mode), err, func() error { return unix.Mknodat(dir.fd, name, mode, null) })
	c.lookup(dir, name)
}

func (c *comparison) symlink() {
	dir, name, target := c.dir(), c.name(), pick(c.rnd, "missing", "", "a\x00b", strings.Repeat("x", 4096))
	_, err := c.files.Symlink(c.ctx, c.Caller, dir.Ino, name, target)
	c.same(fmt.Sprintf("symlink %s %.9q", name, target), err, func() error { return unix.Symlinkat(target, dir.fd, name) })
}

func (c *comparison) remove() {
	dir, name, remove, flags := c.dir(), c.name(), c.files.Unlink, pick(c.rnd, 0, unix.AT_REMOVEDIR)
	if flags != 0 {
		remove = c.files.Rmdir
	}
	c.same(fmt.Sprintf("remove %s %#x", name, flags), remove(c.ctx, c.Caller, dir.Ino, name),
		func() error { return unix.Unlinkat(dir.fd, name, flags) })
}

func (c *comparison) rename() {
	from, old, to, name := c.dir(), c.name(), c.dir(), c.name()
	flags := pick[uint32](c.rnd, 0, 0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE, 8)
	err := c.files.Rename(c.ctx, c.Caller, from.Ino, old, to.Ino, name, flags)
	c.same(fmt.Sprintf("rename %d/%s %d/%s %#x", from.Ino, old, to.Ino, name, flags), err,
		func() error { return unix.Renameat2(from.fd, old, to.fd, name, uint(flags)) })
}

func (c *comparison) link(f twin) {
	setting, err := os.ReadFile("/proc/sys/fs/protected_hardlinks")
	must(c.t, err)
	if setting[0] == '0' && f.UID != c.UID {
		return // this kernel is no model for the case
	}
	dir, name := c.dir(), pick(c.rnd, c.name(), fmt.Sprint("link", c.rnd.Uint32()))
	_, err = c.files.Link(c.ctx, c.Caller, f.Ino, dir.Ino, name)
	c.same("link "+name, err,
		func() error { return unix.Linkat(unix.AT_FDCWD, fdPath(f.fd), dir.fd, name, unix.AT_SYMLINK_FOLLOW) })
}

// list compares the names in a directory, and the attributes that the user can get.
func (c *comparison) list() {
	dir := c.dir()
	var got, want []string
	h, err := c.files.OpenDir(c.ctx, c.Caller, dir.Ino)
	if !c.same("list", err, func() error {
		entries, err := os.ReadDir(fdPath(dir.fd))
		for _, e := range entries {
			var st unix.Stat_t
			_ = unix.Fstatat(dir.fd, e.Name(), &st, unix.AT_SYMLINK_NOFOLLOW) // a refusal leaves zeros
			want = append(want, e.Name()+": "+describeStat(&st))
		}
		return err
	}) {
		return
	}
	must(c.t, c.files.ReadDir(c.ctx, h, 0, true, func(e fs.DirEntry) bool {
		if e.Entry == nil {
			e.Entry = &fs.Entry{}
		}
		if e.Name[0] != '.' {
			got = append(got, e.Name+": "+describeAttr(e.Entry.Attr))
		}
		return true
	}))
	must(c.t, c.files.ReleaseDir(c.ctx, h))
	slices.Sort(got)
	slices.Sort(want)
	c.equal(fmt.Sprint(got), fmt.Sprint(want))
}

func (c *comparison) setAttr(f twin, change fs.SetAttr) error {
	_, err := c.files.SetAttr(c.ctx, c.Caller, f.Ino, 0, change)
	return err
}

func (c *comparison) chmod(f twin) { c.setMode(f, c.mode()) }

func (c *comparison) setMode(f twin, mode uint32) {
	c.same(fmt.Sprintf("chmod %o", mode), c.setAttr(f, fs.SetAttr{Mode: &mode}),
		func() error { return unix.Chmod(fdPath(f.fd), mode) })
}

func (c *comparison) chown(f twin) {
	uid, gid := pick(c.rnd, -1, -1, -1, 0, 1000, 1001, 1002), pick(c.rnd, -1, -1, 0, 100, 101)
	if _, err := unix.Getxattr(fdPath(f.fd), "security.capability", nil); err == nil && uid < 0 && gid < 0 {
		return // Linux lets anybody remove a capability in this way, and dfs does not
	}
	change := fs.SetAttr{KillPriv: true}
	if id := uint32(uid); uid >= 0 {
		change.UID = &id
	}
	if id := uint32(gid); gid >= 0 {
		change.GID = &id
	}
	c.same(fmt.Sprintf("chown %d:%d", uid, gid), c.setAttr(f, change),
		func() error { return unix.Chown(fdPath(f.fd), uid, gid) })
}

func (c *comparison) touch(f twin) {
	atime, mtime := pick[int64](c.rnd, unix.UTIME_NOW, unix.UTIME_OMIT), pick[int64](c.rnd, unix.UTIME_NOW, 0)
	change := fs.SetAttr{AtimeNow: atime == unix.UTIME_NOW, MtimeNow: mtime == unix.UTIME_NOW}
	if epoch := time.Unix(0, 0); mtime == 0 {
		change.Mtime = &epoch
	}
	c.same(fmt.Sprintf("touch %+v", change), c.setAttr(f, change),
		func() error { return unix.UtimesNano(fdPath(f.fd), []unix.Timespec{{Nsec: atime}, {Nsec: mtime}}) })
}

func (c *comparison) truncate(f twin) {
	size := pick[uint64](c.rnd, 0, 10, 9000, 1<<63)
	c.same(fmt.Sprint("truncate ", size), c.setAttr(f, fs.SetAttr{Size: &size}),
		func() error { return unix.Truncate(fdPath(f.fd), int64(size)) })
}

func (c *comparison) access(f twin) {
	mask := c.rnd.Uint32N(9)
	c.same(fmt.Sprint("access ", mask), c.files.Access(c.ctx, c.Caller, f.Ino, mask),
		func() error { return unix.Access(fdPath(f.fd), mask) })
}

func (c *comparison) create() {
	const flags = unix.O_RDWR | unix.O_CREAT | unix.O_EXCL | unix.O_CLOEXEC
	dir, name, mode, fd := c.dir(), c.name(), c.mode(), 0
	_, h, _, err := c.files.Create(c.ctx, c.Caller, dir.Ino, name, mode, flags)
	if c.same(fmt.Sprintf("create %s %o", name, mode), err, func() (err error) {
		fd, err = unix.Openat(dir.fd, name, flags, mode)
		return err
	}) {
		c.useAndClose(h, fd)
		c.lookup(dir, name)
	}
}

func (c *comparison) open(f twin) {
	if !f.is(unix.S_IFREG) {
		return
	}
	flags, fd := c.rnd.IntN(3)|pick(c.rnd, 0, 0, unix.O_TRUNC, unix.O_APPEND, unix.O_DIRECTORY), 0
	h, _, err := c.files.Open(c.ctx, c.Caller, f.Ino, uint32(flags))
	if c.same(fmt.Sprintf("open %#x", flags), err, func() (err error) {
		fd, err = unix.Open(fdPath(f.fd), flags|unix.O_CLOEXEC, 0)
		return err
	}) {
		c.useAndClose(h, fd)
	}
}

func (c *comparison) useAndClose(h fs.Handle, fd int) {
	c.fds = append(c.fds, fd)
	off := pick[uint64](c.rnd, 0, 0, 5, 8000, 1<<63)
	switch c.rnd.IntN(3) {
	case 0:
		data := fmt.Append(nil, c.rnd.Uint64())
		_, err := c.files.Write(c.ctx, h, data, off, fs.WriteOptions{})
		c.same(fmt.Sprint("write ", off), err, func() error { _, err := unix.Pwrite(fd, data, int64(off)); return err })
	case 1:
		got, want := make([]byte, 32), make([]byte, 32)
		_, err := c.files.Read(c.ctx, h, got, off, fs.ReadOptions{})
		c.same(fmt.Sprint("read ", off), err, func() error { _, err := unix.Pread(fd, want, int64(off)); return err })
		c.equal(string(got), string(want))
	case 2:
		c.same(fmt.Sprint("fallocate ", off), c.files.Allocate(c.ctx, nil, h, off, 100, 0),
			func() error { return unix.Fallocate(fd, 0, int64(off), 100) })
	}
	must(c.t, c.files.Release(c.ctx, h))
}

// xattrToChange omits the default ACL of another user's file. Linux lets anybody remove that, since no file has one.
func (c *comparison) xattrToChange(f twin) string {
	name := pick(c.rnd, xattrNames...)
	if name == layout.XattrACLDefault && !f.is(unix.S_IFDIR) && f.UID != c.UID {
		return layout.XattrACLAccess
	}
	return name
}

func (c *comparison) setXattr(f twin) {
	name, value, flags := c.xattrToChange(f), netRawCapability, c.rnd.IntN(3)
	if strings.HasPrefix(name, "system.") {
		acl := layout.ACL{{Tag: layout.ACLUserObj}, {Tag: layout.ACLUser, ID: 1000 + c.rnd.Uint32N(3)},
			{Tag: layout.ACLGroupObj}, {Tag: layout.ACLGroup, ID: 100}, {Tag: layout.ACLMask}, {Tag: layout.ACLOther}}
		for i := range acl {
			acl[i].Perm = pick(c.rnd, 7, uint16(c.rnd.IntN(8)))
		}
		value, flags = acl.Encode(), 0
	}
	err := c.files.SetXattr(c.ctx, c.Caller, f.Ino, name, value, uint32(flags))
	c.same(fmt.Sprintf("setxattr %q %x %d", name, value, flags), err,
		func() error { return unix.Setxattr(fdPath(f.fd), name, value, flags) })
}

func (c *comparison) getXattr(f twin) {
	for _, name := range xattrNames {
		want, n := make([]byte, 256), 0
		got, err := c.files.GetXattr(c.ctx, c.Caller, f.Ino, name)
		if c.same(fmt.Sprintf("getxattr %q", name), err, func() (err error) {
			n, err = unix.Getxattr(fdPath(f.fd), name, want)
			return err
		}) {
			c.equal(fmt.Sprintf("%q", got), fmt.Sprintf("%q", want[:n]))
		}
	}
}

func (c *comparison) removeXattr(f twin) {
	name := c.xattrToChange(f)
	c.same(fmt.Sprintf("removexattr %q", name), c.files.RemoveXattr(c.ctx, c.Caller, f.Ino, name),
		func() error { return unix.Removexattr(fdPath(f.fd), name) })
}
