package window

import (
	stderrors "errors"
	"syscall"
)

// File is a sparse host file. Methods may be called concurrently; ranges do
// not overlap between a write and anything else at the same time.
type File interface {
	// ReadAt fills p from off; bytes never written, and beyond the end, are zeros.
	ReadAt(p []byte, off int64) error
	// ReadMedium is readAt from the disk itself, past the host's cache where the host can.
	ReadMedium(p []byte, off int64) error
	// BypassesCache, Prefetch and ReadOrPrefetch use the host's cache (prefetch.go). They may do nothing.
	BypassesCache(p []byte, off int64) bool
	Prefetch(off int64, n int)
	ReadOrPrefetch(p []byte, off int64) bool
	// WriteBuffers writes bufs one after another from off on.
	WriteBuffers(bufs [][]byte, off int64) error
	// WriteLong writes p, which is aligned in memory, past the host's cache where the host can.
	WriteLong(p []byte, off int64) error
	// Punch makes [off, off+n) read as zeros and gives its space back; the size stays.
	Punch(off, n int64) error
	// Size and Grow: the size in bytes, and raising it.
	Size() (int64, error)
	Grow(size int64) error
	// StartWriteback asks the host to write a range from its cache. It may do nothing, and leaves all errors to Sync.
	StartWriteback(off, n int64)
	// Sync makes everything written so far durable. After an error the content is unknown.
	Sync() error
	// Used is the space taken on the host, in bytes.
	Used() (uint64, error)
	Close() error
}

// Volume opens host files by name; those of one directory.
type Volume interface {
	// Open opens a file, creating it empty (durably) if create is set. os.ErrNotExist otherwise.
	Open(name string, create bool) (File, error)
	// Free is what is left for use on the host's disk, in bytes.
	Free() (uint64, error)
}

// mediumError tells whether a read failed because the disk cannot read that place.
// Direct I/O reports a bad sector as ENODATA and a failed integrity check as EILSEQ; see blk_status_to_errno in Linux.
func mediumError(err error) bool {
	return stderrors.Is(err, syscall.EIO) || stderrors.Is(err, syscall.ENODATA) || stderrors.Is(err, syscall.EILSEQ)
}
