package procfs

import (
	"path"

	"golang.org/x/sys/unix"
)

// creation says where a system call that makes a directory entry has its arguments.
type creation struct {
	path  int // the index of the new entry's path
	flags int // the index of the O_* flags, which must have O_CREAT; 0 if the call always creates
}

// creations has the calls that every architecture has. Those of older architectures are in oldCreations.
var creations = map[int]creation{
	unix.SYS_MKDIRAT: {path: 1}, unix.SYS_MKNODAT: {path: 1}, unix.SYS_SYMLINKAT: {path: 2}, unix.SYS_LINKAT: {path: 3},
	unix.SYS_RENAMEAT: {path: 3}, unix.SYS_RENAMEAT2: {path: 3}, unix.SYS_OPENAT: {path: 1, flags: 2},
}

// Creates reports whether the task waits in a system call that would make a directory entry with this name. The result
// is false if this process may not trace the task.
func (t Task) Creates(name string) bool {
	call, ok := t.Syscall()
	if !ok {
		return false
	}
	c, ok := creations[call.Number]
	if !ok {
		c, ok = oldCreations[call.Number]
	}
	return ok && (c.flags == 0 || call.Args[c.flags]&unix.O_CREAT != 0) && path.Base(t.pathAt(call.Args[c.path])) == name
}
