package fuse

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

func TestOldKernelsMountPlainly(t *testing.T) {
	for release, isNew := range map[string]bool{
		"5.19.0": false, "6.1.0-28-amd64": false, "6.17.13": false, "6.18.0-rc1": true, "7.0": true, "unknown": false,
	} {
		if err := checkSyncReachesBlockDevice(release); (err == nil) != isNew {
			t.Errorf("Linux %s: %v", release, err)
		}
	}
}

func TestSourceLinkStaysInItsDirectory(t *testing.T) {
	for source, isLinked := range map[string]bool{
		"none": true, "box:7470:/a/b": true, "": false, "none:/../../a": false, "none:/a/../b": false,
	} {
		dir := filepath.Join(t.TempDir(), "links")
		must(t, os.Mkdir(dir, 0o700))
		if got := linkBelow(dir, source, os.DevNull); got != isLinked {
			t.Errorf("the source %q is linked: %v", source, got)
		}
	}
}

// With bdev_allow_write_mounted=0, a descriptor for writing gives mount(2) EBUSY. A read-only device gives it EACCES.
func TestLoopDeviceIsWritableButHeldReadOnly(t *testing.T) {
	machine.Need(t, machine.LoopDevices)
	device := expect.Value(attachLoopDevice())
	defer device.Close()
	if flags := expect.Value(unix.FcntlInt(device.Fd(), unix.F_GETFL, 0)); flags&unix.O_ACCMODE != unix.O_RDONLY {
		t.Errorf("the descriptor has the flags %#o", flags)
	}
	if flags := expect.Value(unix.IoctlLoopGetStatus64(int(device.Fd()))).Flags; flags != unix.LO_FLAGS_AUTOCLEAR {
		t.Errorf("the device has the flags %#x", flags)
	}
}
