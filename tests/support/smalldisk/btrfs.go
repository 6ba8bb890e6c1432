package smalldisk

import (
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// Btrfs mounts a new btrfs of that size ("300M") for the time of the test, and returns its directory. It leaves the
// test out on a machine that cannot.
func Btrfs(t *testing.T, size string) string {
	t.Helper()
	machine.Need(t, machine.Btrfs)
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	Run(t, "truncate", "-s", size, image)
	Run(t, "mkfs.btrfs", "-q", image)
	Run(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// Run runs a command that must succeed.
func Run(t testing.TB, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}
