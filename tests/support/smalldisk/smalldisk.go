// Package smalldisk gives tests a small file system of their own that they can fill.
package smalldisk

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// New mounts a tmpfs of that size ("2m") for the time of the test, and returns its directory. It skips the test if that is not allowed.
func New(t *testing.T, size string) string {
	t.Helper()
	machine.Need(t, machine.Mounts)
	dir := t.TempDir()
	if err := unix.Mount("none", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// Fill writes a file into dir until nothing fits any more.
func Fill(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "fill"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if n, err := io.Copy(f, zeros{}); err == nil {
		t.Fatalf("%d bytes fit on a small disk", n)
	}
}

// zeros has no end.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
