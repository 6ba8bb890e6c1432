// Package hostfile answers simple questions about this machine's files.
package hostfile

import "os"

// Exists reports whether path leads to a file, through symbolic links. Any error counts as no file.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Same reports whether two paths are known to lead to one file.
func Same(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}
