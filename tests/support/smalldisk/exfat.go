package smalldisk

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// ExFAT mounts a new exFAT of that size ("16M") for the time of the test, and returns its directory. Only the long tier
// installs its programs.
func ExFAT(t *testing.T, size string) string {
	t.Helper()
	machine.Need(t, machine.LoopDevices, machine.FUSE, machine.Program("mkfs.exfat"), machine.Program("mount.exfat-fuse"))
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	Run(t, "truncate", "-s", size, image)
	Run(t, "mkfs.exfat", image)
	Run(t, "mount", "-t", "exfat-fuse", "-o", "loop", image, dir)
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}
