package raftstore

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
)

// These helpers stand in for cp and du. A child process holds the locks of all parallel tests between its fork and its
// exec, so a node that reopens its directory just then would find it in use.

func copyTree(t *testing.T, from, to string) {
	t.Helper()
	expect.NoError(t, filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		target := to + strings.TrimPrefix(path, from)
		if info.IsDir() {
			return os.Mkdir(target, info.Mode().Perm())
		}
		return errors.Join(copySparse(path, target, info.Size()), os.Chtimes(target, info.ModTime(), info.ModTime()))
	}))
}

func copySparse(from, to string, size int64) error {
	in, out := expect.Value(os.Open(from)), expect.Value(os.Create(to))
	defer in.Close()
	defer out.Close()
	for end := int64(0); ; {
		start, err := in.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return out.Truncate(size)
		} else if err != nil {
			return err
		}
		end = expect.Value(in.Seek(start, unix.SEEK_HOLE))
		if _, err := io.Copy(io.NewOffsetWriter(out, start), io.NewSectionReader(in, start, end-start)); err != nil {
			return err
		}
	}
}

// diskUsage returns the bytes that the files below dir take on the disk.
func diskUsage(t *testing.T, dir string) (used int64) {
	t.Helper()
	expect.NoError(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	}))
	return used
}
