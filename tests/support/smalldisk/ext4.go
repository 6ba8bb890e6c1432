package smalldisk

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// Encryptable mounts a new ext4 with the feature encrypt for the time of the test, and returns its directory and its
// image. It leaves the test out on a machine that cannot.
func Encryptable(t testing.TB, size string) (dir, image string) {
	t.Helper()
	return Ext4(t, size, "encrypt")
}

// Ext4 is Encryptable with a choice of the features for mkfs.ext4, such as "^encrypt".
func Ext4(t testing.TB, size, features string) (dir, image string) {
	t.Helper()
	machine.Need(t, machine.Encryption)
	image, dir = filepath.Join(t.TempDir(), "image"), t.TempDir()
	Run(t, "truncate", "-s", size, image)
	Run(t, "mkfs.ext4", "-q", "-b", "4096", "-O", features, image)
	Run(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir, image
}
