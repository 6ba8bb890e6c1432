//go:build !linux

package pagemem

// Map uses Go's heap on this platform.
func Map(n int) ([]byte, error) { return Make(n), nil }

// Unmap leaves the memory to the garbage collector.
func Unmap([]byte) {}
