package device

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/tests/support/machine"
)

// TestNoHolePunching: without holes a device would end at its first trim and never open again.
func TestNoHolePunching(t *testing.T) {
	machine.Need(t, machine.Mounts)
	dir := t.TempDir()
	if err := unix.Mount("none", dir, "ramfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	for range 2 { // the second open shows that the first released the lock
		d, err := Open(dir, testOptions(nil))
		if err == nil {
			t.Fatal("a device opens on ramfs; closing it:", d.Close())
		}
		if !errors.Is(err, errors.KindInvalid) || !strings.Contains(err.Error(), "cannot punch holes") {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, headerName)); !os.IsNotExist(err) {
		t.Errorf("the refused directory holds a device: %v", err)
	}
}
