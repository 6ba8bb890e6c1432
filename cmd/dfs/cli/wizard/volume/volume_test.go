package volume

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func replaceProgram(t *testing.T, name, script string) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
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
31 21 8:81 / /srv/frozen rw - ext4 /dev/sdf1 ro,errors=remount-ro
32 21 8:97 / /srv/failed rw - ext4 /dev/sdg1 rw,errors=remount-ro,emergency_ro
`
	findmnt, err := exec.LookPath("findmnt")
	must(t, err)
	file := writeFile(t, table)
	replaceProgram(t, "findmnt", "exec "+findmnt+" --kernel --tab-file "+file+` "$@"`)
	mounts, err := readMounts(t.Context())
	must(t, err)
	var got []string
	for _, m := range new(host).ranked(t.Context(), candidates(mounts)) {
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

func TestListHasTheSystemOnce(t *testing.T) {
	volumes, err := List(t.Context())
	must(t, err)
	root := Find(volumes, "/no/such/directory")
	if root == nil || root.Point != "/" || !root.IsSystem || root.Mounts[0].Boot != Returns || root.SizeBytes == 0 {
		t.Fatalf("the root is %+v", root)
	}
	if slices.ContainsFunc(volumes, func(v *Volume) bool { return v != root && v.ID == root.ID }) {
		t.Error("the root is listed twice")
	}
}

// The files have the flags and the columns that --help of util-linux 2.36 names. Ubuntu 22.04 has 2.37.
func TestAnOldUtilLinuxSuffices(t *testing.T) {
	for _, name := range []string{"findmnt", "lsblk"} {
		program, err := exec.LookPath(name)
		must(t, err)
		replaceProgram(t, name, `for word in $(echo "$@" | tr , ' '); do
				case $word in /*) ;; *) grep -qw -- $word testdata/`+name+`-2.36.words || { echo "unknown: $word"; exit 1; } ;; esac
			done
			exec `+program+` "$@"`)
	}
	_, err := List(t.Context())
	must(t, err)
}

func TestUtilLinuxIsMissingOrBroken(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	_, err := List(t.Context())
	expect.Error(t, err, errors.KindNotSupported, "setup needs findmnt, of the package util-linux")
	replaceProgram(t, "findmnt", `echo '{"filesystems": [{"target": "/"}]}'`)
	_, err = List(t.Context())
	expect.Error(t, err, errors.KindNotSupported, "setup needs lsblk, of the package util-linux")
	replaceProgram(t, "findmnt", "exit 1")
	_, err = List(t.Context())
	expect.Error(t, err, errors.KindIO, "findmnt lists no file system")
}
