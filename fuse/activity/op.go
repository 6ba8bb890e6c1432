package activity

// Op is a kind of operation. The zero value is none.
type Op uint8

// The operations, ordered by name.
const (
	Access Op = iota + 1
	CopyFileRange
	Create
	Fallocate
	Flush
	Fsync
	FsyncDir
	GetAttr
	GetLock
	GetXattr
	Link
	ListXattr
	Lookup
	Seek
	Mkdir
	Mknod
	Open
	OpenDir
	Read
	ReadDir
	Readlink
	Release
	ReleaseDir
	RemoveXattr
	Rename
	Rmdir
	SetAttr
	SetLock
	SetLockWait
	SetXattr
	StatFS
	Symlink
	SyncFS
	Tmpfile
	Unlink
	Write
)

var names = [...]string{
	Access: "access", CopyFileRange: "copy_file_range", Create: "create", Fallocate: "fallocate", Flush: "flush",
	Fsync: "fsync", FsyncDir: "fsyncdir", GetAttr: "getattr", GetLock: "getlk", GetXattr: "getxattr",
	Link: "link", ListXattr: "listxattr", Lookup: "lookup", Seek: "lseek", Mkdir: "mkdir",
	Mknod: "mknod", Open: "open", OpenDir: "opendir", Read: "read", ReadDir: "readdir",
	Readlink: "readlink", Release: "release", ReleaseDir: "releasedir", RemoveXattr: "removexattr", Rename: "rename",
	Rmdir: "rmdir", SetAttr: "setattr", SetLock: "setlk", SetLockWait: "setlkw", SetXattr: "setxattr",
	StatFS: "statfs", Symlink: "symlink", SyncFS: "syncfs", Tmpfile: "tmpfile", Unlink: "unlink",
	Write: "write",
}

// String returns the name of the FUSE request, in lower case.
func (op Op) String() string { return names[op] }
