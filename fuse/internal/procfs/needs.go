package procfs

import (
	"path"

	"golang.org/x/sys/unix"
)

// SpecialFileAccess returns the mask of access(2) that the task's system call needs on the device, FIFO or socket at the
// end of its path. The result is 0 for a call that uses only the name, and if this process may not trace the task.
func (t Task) SpecialFileAccess() uint32 {
	call, ok := t.Syscall()
	if !ok {
		return 0
	}
	switch call.Number {
	case unix.SYS_OPENAT:
		return openAccess(call.Args[2])
	case sysOpen:
		return openAccess(call.Args[1])
	case sysCreat, unix.SYS_CONNECT, unix.SYS_SENDTO, unix.SYS_SENDMSG, unix.SYS_SENDMMSG:
		return unix.W_OK
	case unix.SYS_INOTIFY_ADD_WATCH:
		return unix.R_OK
	}
	return 0
}

func openAccess(flags uint64) uint32 {
	if flags&(unix.O_PATH|unix.O_DIRECTORY) != 0 || flags&(unix.O_CREAT|unix.O_EXCL) == unix.O_CREAT|unix.O_EXCL {
		return 0
	}
	return [...]uint32{unix.R_OK, unix.W_OK, unix.R_OK | unix.W_OK, unix.R_OK | unix.W_OK}[flags&unix.O_ACCMODE]
}

// Watches reports whether the task waits in inotify_add_watch(2) for a path that ends with name.
func (t Task) Watches(name string) bool {
	call, ok := t.Syscall()
	return ok && call.Number == unix.SYS_INOTIFY_ADD_WATCH && path.Base(t.pathAt(call.Args[1])) == name
}
