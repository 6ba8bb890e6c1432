package pagemem

import "golang.org/x/sys/unix"

// Map returns n zero bytes outside Go's heap. From HugePage on they use huge pages, which make direct I/O cheaper.
func Map(n int) ([]byte, error) {
	mem, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err == nil && n >= HugePage {
		_ = unix.Madvise(mem, unix.MADV_HUGEPAGE) // only a hint
	}
	return mem, err
}

// Unmap releases a whole result of Map at once, or does nothing for nil. No part of the memory may be used afterwards.
func Unmap(mem []byte) {
	if mem != nil {
		_ = unix.Munmap(mem)
	}
}
