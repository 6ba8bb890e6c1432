// Package diskspace reports the free space of a host file system, and keeps overwrites from using it up.
package diskspace

import (
	"os"

	"golang.org/x/sys/unix"
)

// Free returns the bytes that an unprivileged process can still write to the file system that holds path.
func Free(path string) (int64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	return available(&st), nil
}

// available converts statfs's block count, whose unit is Frsize. Bsize is only the preferred size of a transfer.
func available(st *unix.Statfs_t) int64 { return int64(st.Bavail) * st.Frsize }
