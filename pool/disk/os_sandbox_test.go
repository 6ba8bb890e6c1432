package disk_test

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/pool/disk"
	"dfs/tests/support/smalldisk"
)

func TestADirectoryThatASandboxBindsIsNoMountPoint(t *testing.T) {
	home := smalldisk.New(t, "1m")
	bound := home + "/disk"
	for _, err := range []error{
		os.Mkdir(bound, 0o700),
		unix.Mount(t.TempDir(), bound, "", unix.MS_BIND, ""),
		unix.Mount("", home, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for dir, want := range map[string]bool{bound: false, smalldisk.New(t, "1m"): true} {
		d, err := disk.Open(t.Context(), disk.OS{}, dir, "")
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		if d.MountPoint != want {
			t.Errorf("%s: MountPoint is %v", dir, d.MountPoint)
		}
	}
}
