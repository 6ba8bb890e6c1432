package boltfile

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Preload reads the used part of a file into the host's cache, in order. bbolt turns read-ahead off, so a walk over a
// cold file costs a seek for each page. Errors are left to that walk, because an unreadable page may be a free one.
func Preload(path string) {
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	if size, err := bytesInUse(f); err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, size, unix.FADV_SEQUENTIAL)
		_, _ = io.CopyN(io.Discard, f, size)
	}
}
