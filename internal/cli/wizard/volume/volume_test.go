package volume

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCandidates(t *testing.T) {
	table := `20 1 8:17 /photos /srv/bound rw - ext4 /dev/sdb1 rw
21 1 0:30 /@ / rw - btrfs /dev/sda2 rw
22 21 8:1 / /boot/efi rw - vfat /dev/sda1 rw
23 21 8:17 / /srv/my\040disk rw - ext4 /dev/sdb1 rw
24 21 8:33 / /srv/old ro - ext4 /dev/sdc1 ro
25 21 0:40 / /srv/nas rw - nfs4 nas:/ rw
26 21 8:49 / /srv/covered rw - ext4 /dev/sdd1 rw
27 26 0:41 / /srv/covered rw - tmpfs none rw
28 21 8:65 / /media/usb rw - exfat /dev/sde1 rw
29 21 0:42 / /mnt/dfs rw - fuse.dfs none rw
30 21 7:0 / /srv/dfs rw - fuseblk.dfs none rw
`
	var got []string
	for _, m := range candidates(mountinfo.Parse(table)) {
		got = append(got, m.Source+" "+m.Point)
	}
	want := []string{"/dev/sda2 /", "/dev/sdb1 /srv/my disk", "/dev/sde1 /media/usb", "/dev/sdb1 /srv/bound"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestKindOf(t *testing.T) {
	sysfs := t.TempDir()
	must(t, os.Mkdir(sysfs+"/block", 0o700))
	for path, rotational := range map[string]string{"ata1/sda": "0\n", "ata2/sdb": "1\n", "usb2/sdc": "0\n", "mmc0/mmcblk0": "0\n"} {
		dir := filepath.Join(sysfs, "devices", path)
		must(t, os.MkdirAll(dir+"/queue", 0o700))
		must(t, os.WriteFile(dir+"/queue/rotational", []byte(rotational), 0o600))
		must(t, os.Symlink(dir, filepath.Join(sysfs, "block", filepath.Base(path))))
	}
	for drives, want := range map[string]Kind{"sda": SSD, "sdb": HardDisk, "sdc": Removable, "mmcblk0": Card, "nvme0": SSD,
		"sda sdc": Removable, "": Unknown} {
		if got := kindOf(sysfs, strings.Fields(drives)); got != want {
			t.Errorf("%q is %s, want %s", drives, got, want)
		}
	}
}

func TestTheLineForFstabListsTheDisk(t *testing.T) {
	dir := t.TempDir()
	point, file := filepath.Join(dir, `Ann's 100% \disk`), filepath.Join(dir, "fstab")
	must(t, os.Mkdir(point, 0o700))
	must(t, os.WriteFile(file, []byte("/dev/sda2 / ext4 defaults 0 1"), 0o600)) // an editor has left no newline
	if fstab.Lists(file, point) {
		t.Fatal("the disk is listed already")
	}
	command := (&Volume{Source: "/dev/none", Point: point, Root: "/", Type: "xfs"}).FstabCommand()
	must(t, exec.Command("sh", "-c", strings.Replace(command, "sudo tee -a "+fstab.SystemFile, "tee -a "+file, 1)).Run())
	if !fstab.Lists(file, point) || !fstab.Lists(file, "/") {
		t.Errorf("after %s, a disk is not listed", command)
	}
}

func TestNoLineForFstabMountsSomethingElse(t *testing.T) {
	for _, v := range []Volume{{Type: "zfs", Root: "/"}, {Type: "ext4", Root: "/photos"}} {
		if command := v.FstabCommand(); command != "" {
			t.Errorf("%+v gets %s", v, command)
		}
	}
	if command := (&Volume{Type: "btrfs", Root: "/@data"}).FstabCommand(); !strings.Contains(command, "subvol=/@data") {
		t.Errorf("a subvolume gets %s", command)
	}
}

func TestADeviceIsNamedByItsUUID(t *testing.T) {
	byUUID := t.TempDir()
	must(t, os.Symlink("/dev/zero", byUUID+"/1111"))
	must(t, os.Symlink("/dev/null", byUUID+"/2222"))
	for device, want := range map[string]string{"/dev/null": "UUID=2222", "/dev/full": "/dev/full", "tank/dfs": "tank/dfs"} {
		if got := stableName(byUUID, device); got != want {
			t.Errorf("%s is named %s, want %s", device, got, want)
		}
	}
}

func TestListHasTheSystemOnce(t *testing.T) {
	volumes, err := List()
	must(t, err)
	root := Find(volumes, "/no/such/directory")
	if root == nil || root.Point != "/" || !root.IsSystem || !root.ReturnsAtBoot || root.SizeBytes == 0 {
		t.Fatalf("the root is %+v", root)
	}
	if slices.ContainsFunc(volumes, func(v *Volume) bool { return v != root && v.ID == root.ID }) {
		t.Error("the root is listed twice")
	}
}
