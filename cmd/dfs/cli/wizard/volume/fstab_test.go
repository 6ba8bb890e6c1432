package volume

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// recorded returns a machine with Debian 12 and its mounts by point. It has LVM, LUKS, btrfs, FAT and an automount.
func recorded(t *testing.T) (*host, map[string]entry) {
	t.Helper()
	replaceProgram(t, "findmnt", "cat testdata/findmnt.json")
	replaceProgram(t, "lsblk", "cat testdata/lsblk.json")
	table, err := readMounts(t.Context())
	must(t, err)
	devices, err := readDevices(t.Context())
	must(t, err)
	mounts := map[string]entry{}
	for _, m := range candidates(table) {
		mounts[m.Target] = m
	}
	return &host{layers: layersOn(layer{Children: devices})}, mounts
}

func TestLinesForFstab(t *testing.T) {
	h, mounts := recorded(t)
	for point, want := range map[string]string{
		"/srv/ssd":  "/dev/mapper/box-store /srv/ssd ext4 nofail 0 0",
		"/srv/luks": "UUID=b9d151d9-7050-461d-9519-ea4d8efca8e2 /srv/luks ext4 nofail 0 0",
		"/srv/data": "UUID=2904f731-8759-4e76-bf3f-41b1cfe684ae /srv/data btrfs nofail,subvol=/@data 0 0",
		"/srv/vfat": "UUID=2A6C-5149 /srv/vfat vfat nofail,uid=1000,gid=1000,fmask=0027,dmask=0027,codepage=437," +
			"iocharset=ascii,utf8 0 0",
		"/srv/exfat": "UUID=EFF1-52A7 /srv/exfat exfat nofail,uid=1000,gid=1000,fmask=0027,dmask=0027,iocharset=utf8 0 0",
	} {
		if got := h.lineFor(t.Context(), mounts[point]); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNoLineForFstabMountsSomethingElse(t *testing.T) {
	for _, m := range []entry{{FSType: "zfs", FSRoot: "/"}, {FSType: "ext4", FSRoot: "/photos"},
		{FSType: "btrfs", FSRoot: "/@data/photos", Options: "rw,subvol=/@data"}} {
		if line := new(host).lineFor(t.Context(), m); line != "" {
			t.Errorf("%+v gets %s", m, line)
		}
	}
}

func bootWith(t *testing.T, lines string, m entry) Boot {
	t.Helper()
	h := &host{fstab: writeFile(t, lines)}
	var err error
	h.lines, err = readFstab(t.Context(), h.fstab)
	must(t, err)
	return h.bootOf(t.Context(), m)
}

func TestTheLineForFstabListsTheDisk(t *testing.T) {
	m := entry{Source: "/dev/none", Target: filepath.Join(t.TempDir(), `Ann's 100% \disk`), FSRoot: "/", FSType: "xfs"}
	if line := new(host).lineFor(t.Context(), m); bootWith(t, "", m) != Unlisted || bootWith(t, line, m) != Returns {
		t.Errorf("%q does not list the disk", line)
	}
}

func TestWhetherAMountReturns(t *testing.T) {
	m := entry{Source: "/dev/none", Target: "/srv/disk", UUID: "1111"}
	for lines, want := range map[string]Boot{
		"UUID=1111 /srv/disk/ ext4 nofail":                        Returns,
		"/dev/none /srv/disk ext4 noauto,auto 0 0":                Returns,
		"UUID=1111 /srv/disk ext4 noauto,x-systemd.automount 0 0": Returns,
		"/srv/other /srv/disk none bind 0 0":                      Returns,
		"nonsense\nUUID=1111 /srv/disk ext4 nofail 0 0":           Returns,
		"# UUID=1111 /srv/disk ext4 nofail 0 0":                   Unlisted,
		"UUID=1111 /srv/disk ext4 noauto 0 0":                     NoAuto,
		"UUID=1111 /srv/disk ext4 defaults, nofail 0 0":           Malformed,
		"UUID=2222 /srv/disk ext4 nofail 0 0":                     OtherDisk,
		"LABEL=gone /srv/disk ext4 nofail 0 0":                    OtherDisk,
	} {
		if got := bootWith(t, lines+"\n", m); got != want {
			t.Errorf("%q: got %d, want %d", lines, got, want)
		}
	}
}

func TestIdleTimeoutOfAnAutomount(t *testing.T) {
	for line, want := range map[string]bool{
		"/srv/disk ext4 noauto,x-systemd.automount,x-systemd.idle-timeout=1min": true,
		"/srv/disk ext4 x-systemd.automount,x-systemd.idle-timeout=0":           false,
		"/srv/disk ext4 x-systemd.automount":                                    false,
		"/srv/disk ext4 x-systemd.idle-timeout=60":                              false,
		"/srv/other ext4 x-systemd.automount,x-systemd.idle-timeout=60":         false,
	} {
		lines, err := readFstab(t.Context(), writeFile(t, "/dev/none "+line+" 0 0\n"))
		must(t, err)
		h := &host{lines: lines}
		if got := h.ranked(t.Context(), []entry{{Source: "/dev/none", Target: "/srv/disk"}})[0].HasIdleTimeout; got != want {
			t.Errorf("%q: got %t", line, got)
		}
	}
}

// Opening the mount point is what wakes an automount, and what keeps it mounted.
func TestOnlyAutomountsOfPresentDisksAreWoken(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	var lines string
	for name, line := range map[string][2]string{"disk": {"/dev/null", "ext4"}, "absent": {"LABEL=gone", "ext4"},
		"nas": {"nas:/", "nfs"}, "dfs": {"none", "dfs"}} {
		must(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		lines += line[0] + " " + filepath.Join(dir, name) + " " + line[1] + " noauto,x-systemd.automount 0 0\n"
	}
	hidden := hiddenTrees
	hiddenTrees = nil // they include /tmp
	defer func() { hiddenTrees = hidden }()
	_, err = (&host{fstab: writeFile(t, lines)}).list(t.Context())
	must(t, err)
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	must(t, err)
	var open []string
	for _, link := range descriptors {
		if target, _ := os.Readlink(link); filepath.Dir(target) == dir {
			open = append(open, filepath.Base(target))
		}
	}
	if !slices.Equal(open, []string{"disk"}) {
		t.Errorf("these are woken: %q", open)
	}
}

func TestWhatABootLeavesLocked(t *testing.T) {
	h, mounts := recorded(t)
	const uuid = "0590cfcd-40ce-4786-9c84-b2cfeb257a78"
	locked := []Crypt{{Name: "secret", UUID: uuid}}
	for lines, want := range map[string][]Crypt{
		"": locked,
		"#secret UUID=" + uuid + " /etc/luks.key luks":       locked,
		"secret UUID=" + uuid + " /etc/luks.key luks,noauto": locked,
		"other UUID=" + uuid + " /etc/luks.key luks":         nil,
		"secret /dev/sdb": nil,
	} {
		h.crypttab = writeFile(t, lines)
		if got := h.lockedBelow(mounts["/srv/luks"]); !slices.Equal(got, want) {
			t.Errorf("with %q: got %v, want %v", lines, got, want)
		}
		if got := h.lockedBelow(mounts["/srv/ssd"]); got != nil {
			t.Errorf("a plain logical volume lies on %v", got)
		}
	}
}

func TestLVMOnLUKSIsLockedToo(t *testing.T) {
	logical := device{Name: "/dev/mapper/box-films", Type: "lvm", UUID: "3333"}
	open := device{Name: "/dev/mapper/secret", Type: "crypt", UUID: "2222", Children: []device{logical}}
	h := &host{layers: layersOn(layer{Type: "disk", UUID: "1111-1111", Children: []device{open}})}
	if got := h.lockedBelow(entry{UUID: "3333"}); !slices.Equal(got, []Crypt{{Name: "secret", UUID: "1111-1111"}}) {
		t.Errorf("got %v", got)
	}
}
