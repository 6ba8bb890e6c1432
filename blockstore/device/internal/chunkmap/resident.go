package chunkmap

import (
	"sync/atomic"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

const (
	// residentBytesMax is the size up to which the table's file may stay in the process's memory.
	residentBytesMax = 16 << 20
	// A search may touch a new page, and a walk does so after entriesPerPage entries.
	entriesPerPage = 24
	// pagesPerRelease is how many pages may be touched between two releases. A fault maps 64 KiB or more.
	pagesPerRelease = 1024
)

// residency keeps the table's file from accumulating in the process's memory. bbolt reads through a memory map, where
// each page stays resident once it was touched, and one walk touches about 170 bytes for each small file. Released pages
// stay in the host's cache, so the next access costs only a minor fault.
type residency struct{ entries atomic.Int64 }

// charge counts the entries that tx has visited, and releases the file's pages when that is due.
func (r *residency) charge(tx *bolt.Tx, entries int) {
	if tx.Size() > residentBytesMax && r.entries.Add(int64(entries)) >= pagesPerRelease*entriesPerPage {
		r.entries.Store(0)
		releasePages(tx)
	}
}

// releasePages needs a read-only transaction, which keeps bbolt from moving the map. Other readers may run beside it.
func releasePages(tx *bolt.Tx) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), unix.MADV_DONTNEED) // only advice
}
