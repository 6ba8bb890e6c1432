package oflag

import "syscall"

// The flags. O_TMPFILE is Unnamed together with Directory.
const (
	DataSync  = syscall.O_DSYNC
	Directory = syscall.O_DIRECTORY
	NoFollow  = syscall.O_NOFOLLOW
	Unnamed   = 0x4000
)
