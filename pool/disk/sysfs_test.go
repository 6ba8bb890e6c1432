package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// The file system is on "top". A text that begins with ">" is the target of a link.
var sysfsCases = map[string]struct {
	files    map[string]string
	gone     bool
	hardware Hardware
	drives   string
}{
	"SATA partition": {hardware: Hardware{"Big 4T", "S1"}, drives: "sda", files: map[string]string{"top": ">sda/sda1",
		"sda/sda1/partition": "1\n", "sda/device/state": "running\n", "sda/device/model": "Big  4T  \n",
		"sda/device/vpd_pg80": "\x00\x80\x00\x30  S1"}},
	"USB": {hardware: Hardware{"Big_4T", "S2"}, drives: "sda", files: map[string]string{"top": ">sda", "sda/dev": "8:0\n",
		"sda/device/model": "Bridge", "b8:0": "E:ID_MODEL=Big_4T\nE:ID_SERIAL_SHORT=S2\n"}},
	"odd firmware": {hardware: Hardware{"a [0m b", strings.Repeat("9", hardwareBytesMax)}, drives: "top",
		files: map[string]string{"top/device/model": "a\x1b[0m\n\xffb", "top/device/serial": strings.Repeat("9", 999)}},
	"removed": {gone: true},
	"offline": {gone: true, drives: "sda", files: map[string]string{"top": ">sda/sda1", "sda/sda1/partition": "1\n",
		"sda/device/state": "offline\n"}},
	"being reset":             {drives: "top", files: map[string]string{"top/device/state": "resetting\n"}},
	"LUKS on a removed drive": {gone: true, files: map[string]string{"top/slaves/sda": ">sda"}},
	"half a mirror": {files: map[string]string{"top/slaves/sda": ">sda", "top/slaves/sdb": ">sdb",
		"sda/size": "0\n", "sdb/size": "8\n", "sdb/serial": "S3"}},
	"LVM on a mirror and a partition": {drives: "sda sdb", files: map[string]string{"top/slaves/md0": ">md0",
		"top/slaves/sdb2": ">sdb/sdb2", "md0/slaves/sda": ">sda", "md0/slaves/sdb1": ">sdb/sdb1",
		"sdb/sdb1/partition": "1", "sdb/sdb2/partition": "2", "sda/device/state": "running", "sdb/device/state": "running"}},
	"NVMe namespace": {drives: "nvme10", files: map[string]string{"top": ">nvme10n2", "nvme10n2/device/state": "live"}},
	"loop partition": {drives: "loop3", hardware: Hardware{"loop", "image"}, files: map[string]string{
		"top": ">loop3/loop3p1", "loop3/loop3p1/partition": "1", "loop3/loop/backing_file": "/srv/image"}},
	"partly a ZFS volume": {files: map[string]string{"top/slaves/sda": ">sda", "top/slaves/zd0": ">zd0",
		"sda/device/state": "running", "zd0/size": "8"}},
}

func TestWhatSysfsKnows(t *testing.T) {
	for name, c := range sysfsCases {
		root := t.TempDir()
		writeSysfs(t, root, c.files)
		b := blockDevices{pattern: root + "/top", udev: root}
		if b.gone() != c.gone || b.hardware() != c.hardware {
			t.Errorf("%s: gone is %v, and the hardware %q", name, b.gone(), b.hardware())
		}
		if drives := strings.Join(b.driveNames(), " "); drives != c.drives {
			t.Errorf("%s: the drives are %q, want %q", name, drives, c.drives)
		}
	}
}

func TestOnlyRealSSDsCount(t *testing.T) {
	for drive, want := range map[string]bool{"ata1/sda": true, "nvme0n1": true, "ata2/sdb": false, "usb1/sdc": false, "mmcblk0": false} {
		root, rotational := t.TempDir(), "0\n"
		if drive == "ata2/sdb" {
			rotational = "1\n"
		}
		writeSysfs(t, root, map[string]string{"top/slaves/a": ">" + drive, drive + "/queue/rotational": rotational,
			drive + "/device/state": "running", "top/slaves/b": ">sdz", "sdz/queue/rotational": "0\n", "sdz/device/state": "running"})
		if got := (blockDevices{pattern: root + "/top"}).areSSDs(); got != want {
			t.Errorf("a mirror of an SSD and %s: got %v", drive, got)
		}
	}
	if (blockDevices{}).areSSDs() {
		t.Error("unknown drives count as SSDs")
	}
}

func writeSysfs(t *testing.T, root string, files map[string]string) {
	for path, text := range files {
		path = filepath.Join(root, path)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err != nil {
			t.Fatal(err)
		}
		if target, isLink := strings.CutPrefix(text, ">"); isLink {
			err = os.Symlink(filepath.Join(root, target), path)
		} else {
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheDrivesBelowAPath(t *testing.T) {
	dir := t.TempDir()
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		t.Fatal(err)
	}
	var volume unix.Statfs_t
	if err := unix.Statfs(dir, &volume); err != nil || volume.Type == unix.BTRFS_SUPER_MAGIC {
		t.Skipf("sysfs lists btrfs elsewhere: %v", err)
	}
	link := fmt.Sprintf("dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	for name, c := range sysfsCases {
		machine := OS{Sysfs: t.TempDir()}
		writeSysfs(t, machine.Sysfs, c.files)
		writeSysfs(t, machine.Sysfs, map[string]string{link: ">top"})
		if drives := strings.Join(machine.Drives(dir), " "); drives != c.drives {
			t.Errorf("%s: the drives are %q, want %q", name, drives, c.drives)
		}
		if drives := machine.Drives(dir + "/absent"); drives != nil {
			t.Errorf("%s: a missing directory lies on %q", name, drives)
		}
	}
}
