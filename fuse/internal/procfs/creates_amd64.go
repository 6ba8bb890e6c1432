package procfs

import "golang.org/x/sys/unix"

var oldCreations = map[int]creation{
	unix.SYS_MKDIR: {}, unix.SYS_MKNOD: {}, unix.SYS_CREAT: {}, unix.SYS_OPEN: {flags: 1},
	unix.SYS_SYMLINK: {path: 1}, unix.SYS_LINK: {path: 1}, unix.SYS_RENAME: {path: 1},
}

var oldRemovals = []int{unix.SYS_UNLINK, unix.SYS_RMDIR}
