package diskspace

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/smalldisk"
)

// TestUnitIsFrsize uses the sizes that virtiofs reports.
func TestUnitIsFrsize(t *testing.T) {
	if got := available(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bfree: 1200, Bavail: 1000}); got != 1000*4096 {
		t.Errorf("%d bytes free, want %d", got, 1000*4096)
	}
}

func TestFree(t *testing.T) {
	dir := smalldisk.New(t, "2m")
	if free, err := Free(dir); err != nil || free != 2<<20 {
		t.Errorf("an empty disk of 2 MiB has %d bytes free (%v)", free, err)
	}
	if _, err := Free(filepath.Join(dir, "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
}
