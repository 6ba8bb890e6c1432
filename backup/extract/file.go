package extract

import (
	"cmp"
	"context"
	stderrors "errors"
	"os"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// createFile removes the file again if it cannot be completed.
func (x *extraction) createFile(ctx context.Context, p place, in *layout.Inode) error {
	f, err := p.dir.OpenFile(p.name(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = x.writeData(ctx, f, in); err == nil {
		err = x.setAttributes(ctx, p, f, in)
	}
	if err = cmp.Or(err, f.Close()); err != nil {
		return stderrors.Join(err, p.dir.Remove(p.name()))
	}
	x.result.Files++
	x.report.Advance(x.result.Bytes, 0)
	return nil
}

func (x *extraction) writeData(ctx context.Context, f *os.File, in *layout.Inode) error {
	if fsimage.IsInline(in) {
		x.result.Bytes += uint64(len(in.Inline))
		_, err := f.Write(in.Inline)
		return err
	}
	// exFAT writes zeros up to the size, so that waits until the backup is known to have the file.
	setSize := sync.OnceValue(func() error { return f.Truncate(int64(in.Size)) })
	span := wal.Span{VDisk: in.Ino, Count: fsimage.BlocksFor(in.Size)}
	err := x.image(ctx, span, func(e fsimage.Extent) error {
		if err := setSize(); err != nil {
			return err
		}
		offset := e.Block * wal.BlockSize
		length := min(e.Count*wal.BlockSize, in.Size-offset)
		x.result.Bytes += length
		x.report.Advance(x.result.Bytes, 0)
		if e.Kind == fsimage.Data {
			_, err := f.WriteAt(e.Data[:length], int64(offset))
			return err
		}
		err := unix.Fallocate(int(f.Fd()), 0, int64(offset), int64(length))
		if err == nil || stderrors.Is(err, syscall.EOPNOTSUPP) { // a hole reads as zeros too
			return nil
		}
		return &os.PathError{Op: "fallocate", Path: f.Name(), Err: err}
	})
	if err != nil {
		return err
	}
	return setSize()
}

// createSpecial makes a symbolic link, device, pipe or socket.
func (x *extraction) createSpecial(ctx context.Context, p place, in *layout.Inode) error {
	var err error
	if in.IsSymlink() {
		var target string
		if target, err = x.tree.Readlink(ctx, in); strings.ContainsRune(target, 0) {
			err = errors.New(errors.KindCorrupt, "the link is left out, because its target %q contains NUL", target)
		} else if err == nil {
			err = p.dir.Symlink(target, p.name())
		}
	} else {
		err = p.at("mknod", func(dir int) error { return mknod(dir, p.name(), in) })
	}
	if err != nil {
		return err
	}
	x.result.Files++
	return x.setAttributes(ctx, p, nil, in)
}

// mknod fails with EOPNOTSUPP if the file system lacks the type. The FUSE driver of exFAT makes a regular file instead,
// which the kernel reports as EIO.
func mknod(dir int, name string, in *layout.Inode) error {
	err := unix.Mknodat(dir, name, in.Mode&syscall.S_IFMT|0o600, int(in.Rdev))
	if err == unix.EIO && unix.Unlinkat(dir, name, 0) == nil {
		return unix.EOPNOTSUPP
	}
	return err
}

// at runs a system call that os.Root lacks, relative to the directory of p.
func (p place) at(op string, call func(dir int) error) error {
	dir, err := p.dir.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := call(int(dir.Fd())); err != nil {
		return &os.PathError{Op: op, Path: p.path, Err: err}
	}
	return nil
}

// setAttributes gives p the attributes of in. f is the open file, or nil for a special file, whose extended attributes
// are not kept. The owner comes first, because chown clears set-id bits and capabilities.
func (x *extraction) setAttributes(ctx context.Context, p place, f *os.File, in *layout.Inode) error {
	x.removeInheritedACLs(p)
	mode := os.FileMode(in.Mode & 0o777)
	if in.Mode&syscall.S_ISVTX != 0 {
		mode |= os.ModeSticky
	}
	if err := p.dir.Lchown(p.name(), int(in.UID), int(in.GID)); err != nil {
		x.noteUnkept("some owners and set-id bits are not kept; that needs root, and a file system with owners")
	} else {
		if in.Mode&syscall.S_ISUID != 0 {
			mode |= os.ModeSetuid
		}
		if in.Mode&syscall.S_ISGID != 0 {
			mode |= os.ModeSetgid
		}
	}
	var invalid []string
	for attr, err := range x.tree.Xattrs(ctx, in) {
		switch {
		case strings.ContainsRune(attr.Name, 0):
			invalid = append(invalid, attr.Name)
		case err != nil:
			return err
		case f == nil || unix.Fsetxattr(int(f.Fd()), attr.Name, attr.Value, 0) != nil:
			x.noteUnkept("some extended attributes or ACLs could not be set")
		}
	}
	if len(invalid) > 0 {
		x.noteDamaged(p, errors.New(errors.KindCorrupt,
			"extracted without the attributes %q, whose names contain NUL", invalid))
	}
	if !in.IsSymlink() && p.dir.Chmod(p.name(), mode) != nil {
		x.noteUnkept("some modes could not be set")
	}
	times := []unix.Timespec{timespec(in.Atime), timespec(in.Mtime)}
	setTimes := func(dir int) error { return unix.UtimesNanoAt(dir, p.name(), times, unix.AT_SYMLINK_NOFOLLOW) }
	if p.at("utimensat", setTimes) != nil {
		x.noteUnkept("some times could not be set")
	}
	return nil
}

// removeInheritedACLs keeps the destination's default ACL from admitting users whom the backup denies. Only the topmost
// path can inherit one, because a directory gets its own ACLs after its entries.
func (x *extraction) removeInheritedACLs(p place) {
	if p.dir != x.top {
		return
	}
	for _, name := range []string{layout.XattrACLAccess, layout.XattrACLDefault} {
		if _, err := unix.Lgetxattr(x.result.Path, name, nil); err != nil {
			continue
		}
		if err := unix.Lremovexattr(x.result.Path, name); err != nil {
			x.noteUnkept("the ACL that the destination passes on could not be removed")
		}
	}
}

func timespec(t layout.Time) unix.Timespec {
	ts, _ := unix.TimeToTimespec(t.Time()) // a time out of this machine's range becomes 1970
	return ts
}
