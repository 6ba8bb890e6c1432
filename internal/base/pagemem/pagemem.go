// Package pagemem has memory on page boundaries, as direct I/O (O_DIRECT) needs it: of Go's heap (Make), or outside it (Map).
// IdleTimer releases a buffer or a cache that is no longer used.
package pagemem

import "unsafe"

// Page is what memory is aligned to, in bytes: enough for direct I/O on any disk.
const Page = 4096

// HugePage is that of the host's huge pages, in bytes.
const HugePage = 2 << 20

// Aligned tells whether p begins on a page boundary.
func Aligned(p []byte) bool { return skip(p) == 0 }

// Make returns n zero bytes of Go's heap on a page boundary.
func Make(n int) []byte {
	b := make([]byte, n+Page)
	at := skip(b)
	return b[at : at+n : at+n]
}

// skip is how many bytes there are to the next boundary.
func skip(p []byte) int {
	return int(-uintptr(unsafe.Pointer(unsafe.SliceData(p))) % Page)
}
