// Package hostfile answers simple questions about this machine's files.
package hostfile

import (
	"io"
	"os"

	"dfs/internal/base/errors"
)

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

// ReadSmall is os.ReadFile for one of dfs's small files. It fails with KindCorrupt if damage has made the file huge.
func ReadSmall(path string) ([]byte, error) {
	const mebibytesMax = 4
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	content, err := io.ReadAll(io.LimitReader(f, mebibytesMax<<20+1))
	if len(content) > mebibytesMax<<20 {
		return nil, errors.New(errors.KindCorrupt, "%s is damaged: it is larger than %d MiB", path, mebibytesMax)
	}
	if err != nil {
		return nil, errors.New(errors.KindIO, "%w", err)
	}
	return content, nil
}
