package pool

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/loopdev"
	"dfs/tests/support/smalldisk"
)

func onEachFileSystem(t *testing.T, test func(t *testing.T, kind string)) {
	t.Parallel()
	for _, kind := range []string{"ext4", "xfs", "btrfs"} {
		t.Run(kind, func(t *testing.T) { test(t, kind) })
	}
}

// drive is a file system in an image. Each mount gets a loop device that ends with it.
type drive struct {
	t           *testing.T
	kind, image string
	dir, device string // of the last mount
}

func newDrive(t *testing.T, kind, image string) *drive {
	smalldisk.Run(t, "truncate", "-s", "320M", image) // XFS needs 300 MiB
	if kind == "ext4" {
		smalldisk.Run(t, "mkfs.ext4", "-q", "-b4096", "-eremount-ro", "-Elazy_itable_init=0", image)
	} else {
		smalldisk.Run(t, "mkfs."+kind, "-q", image)
	}
	return &drive{t: t, kind: kind, image: image}
}

func (d *drive) mount(dir string) *drive {
	d.t.Helper()
	smalldisk.Run(d.t, "mount", "-o", "loop", d.image, dir)
	d.t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	device, err := exec.Command("findmnt", "-no", "SOURCE", "--mountpoint", dir).Output()
	must(d.t, err)
	d.dir, d.device = dir, strings.TrimSpace(string(device))
	if !strings.HasPrefix(d.device, "/dev/loop") {
		d.t.Fatalf("%s is on %q", dir, d.device)
	}
	return d
}

// unmount succeeds only once the node has closed the disk.
func (d *drive) unmount() {
	d.t.Helper()
	harness.Eventually(d.t, patience, "the release of "+d.dir, func() bool { return unix.Unmount(d.dir, 0) == nil })
}

// renew moves the contents to another image, so that the next mount comes from a new device. It returns the old image.
func (d *drive) renew() (old string) {
	old = d.image + ".old"
	must(d.t, os.Rename(d.image, old))
	smalldisk.Run(d.t, "cp", "--sparse=always", old, d.image)
	return old
}

// unplug takes the device from under the mounted file system.
func (d *drive) unplug() {
	smalldisk.Run(d.t, "sync", "-f", d.dir)
	loopdev.Resize(d.t, d.device, d.renew(), 0)
}

// shutDown stops the file system as the kernel does after a fatal error.
func (d *drive) shutDown() {
	const shutdown, noLogFlush = 0x8004587d, 2 // XFS_IOC_GOINGDOWN, which the others share
	if !harness.Mounted(d.dir) {
		d.t.Fatalf("%s is no file system of its own", d.dir)
	}
	f, err := os.Open(d.dir)
	must(d.t, err)
	defer f.Close()
	err = unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush)
	if err == unix.ENOTTY && d.kind == "btrfs" { // only recent kernels can shut it down
		d.unplug()
		return
	}
	must(d.t, err)
}

// requests counts what has reached a device.
type requests struct{ reads, writes int }

func (d *drive) requests() requests {
	stat, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(d.device), "stat"))
	must(d.t, err)
	column := func(i int) int {
		n, err := strconv.Atoi(strings.Fields(string(stat))[i])
		must(d.t, err)
		return n
	}
	return requests{reads: column(0), writes: column(4)}
}
