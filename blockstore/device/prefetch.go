package device

import (
	"os"

	"golang.org/x/sys/unix"
)

// readOrPrefetch fills p if the host's cache has all of it. Otherwise it asks the host to fetch exactly that range and
// returns false; the caller's ordinary read then waits for it, and reports any error.
func (f *hostFile) readOrPrefetch(p []byte, off int64) bool {
	o, ok := f.file.(*osFile)
	if !ok || o.scattered == nil {
		return false
	}
	fd := int(o.scattered.Fd())
	if n, err := unix.Preadv2(fd, [][]byte{p}, off, unix.RWF_NOWAIT); err == nil && n == len(p) {
		return true
	}
	_ = unix.Fadvise(fd, off, int64(len(p)), unix.FADV_WILLNEED) // only a hint
	return false
}

// openScattered opens a file without read-ahead, which the host sets for each descriptor. It returns nil if it cannot.
func openScattered(path string) *os.File {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) // only a hint
	return f
}
