package copytree

import (
	"cmp"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
)

// FS is one side of a copy: Local or Cluster. Its methods mean what they do in posixclient.
type FS interface {
	reader
	creator
	attributes
	xattrs
	open(name string, flags int, perm os.FileMode) (file, error)
	// withDir returns the same file system, with faster access to the entries of one directory.
	withDir(name string) FS
	// side is equal for all values that withDir derives from one FS.
	side() FS
}

type reader interface {
	Stat(name string) (os.FileInfo, error)
	Lstat(name string) (os.FileInfo, error)
	ReadDir(name string) ([]os.DirEntry, error)
	Readlink(name string) (string, error)
}

// creator takes permission bits before the umask.
type creator interface {
	CreateFile(name string, data []byte, perm os.FileMode) error
	Mkdir(name string, perm os.FileMode) error
	MkdirAll(name string, perm os.FileMode) error
	Symlink(target, name string) error
	Link(name, newName string) error
	Mknod(name string, mode, dev uint32) error
	Unlink(name string) error
}

type attributes interface {
	Chmod(name string, mode os.FileMode) error
	Lchown(name string, uid, gid int) error
	Lchtimes(name string, atime, mtime time.Time) error
}

type xattrs interface {
	Llistxattr(name string) ([]string, error)
	Lgetxattr(name, attr string) ([]byte, error)
	Lsetxattr(name, attr string, value []byte, flags int) error
	Lremovexattr(name, attr string) error
}

type file interface {
	io.ReadWriteSeeker
	io.Closer
	Truncate(size int64) error
}

// Cluster is the file system that client is connected to.
func Cluster(client *posixclient.Client) FS { return clusterFS{client, client} }

type clusterFS struct {
	*posixclient.Client
	origin *posixclient.Client
}

func (c clusterFS) side() FS { return Cluster(c.origin) }

func (c clusterFS) withDir(name string) FS {
	client, err := c.WithDir(name)
	if err != nil {
		return c // each entry reports the error
	}
	return clusterFS{client, c.origin}
}

func (c clusterFS) open(name string, flags int, perm os.FileMode) (file, error) {
	return c.Open(name, flags, perm)
}

// Local is the file system of this machine.
func Local() FS { return localFS{} }

type localFS struct{}

// xattrBytesMax is Linux's limit for the value of an extended attribute and for the list of names.
const xattrBytesMax = 64 << 10

func (localFS) Stat(name string) (os.FileInfo, error)        { return os.Stat(name) }
func (localFS) Lstat(name string) (os.FileInfo, error)       { return os.Lstat(name) }
func (localFS) ReadDir(name string) ([]os.DirEntry, error)   { return os.ReadDir(name) }
func (localFS) Readlink(name string) (string, error)         { return os.Readlink(name) }
func (localFS) Mkdir(name string, perm os.FileMode) error    { return os.Mkdir(name, perm) }
func (localFS) MkdirAll(name string, perm os.FileMode) error { return os.MkdirAll(name, perm) }
func (localFS) Symlink(target, name string) error            { return os.Symlink(target, name) }
func (localFS) Link(name, newName string) error              { return os.Link(name, newName) }
func (localFS) Unlink(name string) error                     { return os.Remove(name) }
func (localFS) Chmod(name string, mode os.FileMode) error    { return os.Chmod(name, mode) }
func (localFS) Lchown(name string, uid, gid int) error       { return os.Lchown(name, uid, gid) }

func (l localFS) side() FS          { return l }
func (l localFS) withDir(string) FS { return l }

func (localFS) open(name string, flags int, perm os.FileMode) (file, error) {
	return os.OpenFile(name, flags, perm)
}

func (localFS) CreateFile(name string, data []byte, perm os.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return cmp.Or(err, f.Close())
}

func (localFS) Mknod(name string, mode, dev uint32) error {
	return pathError("mknod", name, unix.Mknod(name, mode, int(dev)))
}

func (localFS) Lchtimes(name string, atime, mtime time.Time) error {
	times := []unix.Timespec{
		{Sec: atime.Unix(), Nsec: int64(atime.Nanosecond())},
		{Sec: mtime.Unix(), Nsec: int64(mtime.Nanosecond())},
	}
	return pathError("lchtimes", name, unix.UtimesNanoAt(unix.AT_FDCWD, name, times, unix.AT_SYMLINK_NOFOLLOW))
}

func (localFS) Llistxattr(name string) ([]string, error) {
	buf := make([]byte, xattrBytesMax)
	n, err := unix.Llistxattr(name, buf)
	if err != nil {
		return nil, pathError("llistxattr", name, err)
	}
	return strings.FieldsFunc(string(buf[:n]), func(r rune) bool { return r == 0 }), nil
}

func (localFS) Lgetxattr(name, attr string) ([]byte, error) {
	buf := make([]byte, xattrBytesMax)
	n, err := unix.Lgetxattr(name, attr, buf)
	if err != nil {
		return nil, pathError("lgetxattr", name, err)
	}
	return buf[:n], nil
}

func (localFS) Lsetxattr(name, attr string, value []byte, flags int) error {
	return pathError("lsetxattr", name, unix.Lsetxattr(name, attr, value, flags))
}

func (localFS) Lremovexattr(name, attr string) error {
	return pathError("lremovexattr", name, unix.Lremovexattr(name, attr))
}

func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &os.PathError{Op: op, Path: name, Err: err}
}
