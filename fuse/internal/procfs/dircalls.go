package procfs

import (
	"slices"

	"golang.org/x/sys/unix"
)

// ListsDirectory reports whether the call reads directory entries.
func (s Syscall) ListsDirectory() bool { return s.Number == unix.SYS_GETDENTS64 }

// CreatesOrRemoves reports whether the call makes or removes a directory entry. A rename does not count.
func (s Syscall) CreatesOrRemoves() bool {
	switch s.Number {
	case sysRename, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2:
		return false
	case unix.SYS_UNLINKAT:
		return true
	}
	c, ok := creations[s.Number]
	if !ok {
		c, ok = oldCreations[s.Number]
	}
	return ok && (c.flags == 0 || s.Args[c.flags]&unix.O_CREAT != 0) || slices.Contains(oldRemovals, s.Number)
}
