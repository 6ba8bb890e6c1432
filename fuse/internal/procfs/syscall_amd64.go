package procfs

import "golang.org/x/sys/unix"

const (
	sysRename = unix.SYS_RENAME
	sysOpen   = unix.SYS_OPEN
	sysCreat  = unix.SYS_CREAT
)
