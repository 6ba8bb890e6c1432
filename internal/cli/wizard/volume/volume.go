// Package volume lists the file systems of this machine that dfs setup may propose. It only reads.
package volume

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/ops/systemd"
	"dfs/internal/pool/disk"
	"dfs/internal/space/diskspace"
)

// Kind is the kind of drive below a file system.
type Kind string

// The kinds, as the owner reads them.
const (
	Unknown   Kind = "unknown"
	HardDisk  Kind = "HDD"
	SSD       Kind = "SSD"
	Card      Kind = "card"
	Removable Kind = "USB" // or mounted by a desktop
)

// Volume is a mounted file system.
type Volume struct {
	ID          string // as from diskspace.ID
	Point, Type string
	Source      string
	Root        string   // the directory or subvolume that is mounted
	Drives      []string // the kernel's names, or else the ID
	Kind        Kind

	SizeBytes, FreeBytes, UsedBytes uint64

	IsSystem      bool // it has the system, or the users' homes
	ReturnsAtBoot bool
}

var (
	nodeTypes    = []string{"ext4", "xfs", "btrfs", "zfs"}
	backupTypes  = []string{"ext2", "ext3", "f2fs", "exfat", "vfat", "ntfs", "ntfs3", "fuseblk"}
	systemPoints = []string{"/", "/usr", "/var", "/var/lib", "/home", "/root"}
	hiddenTrees  = []string{"/boot", "/efi", "/etc", "/snap", "/tmp", "/var/log", "/var/lib/docker", "/var/snap"}
	desktopTrees = []string{"/media", "/run/media"}
)

// SuitsNode reports whether the file system can hold a store or a pool disk.
func (v *Volume) SuitsNode() bool { return slices.Contains(nodeTypes, v.Type) }

// SharesDrive reports whether one dead drive takes both file systems.
func (v *Volume) SharesDrive(other *Volume) bool {
	return slices.ContainsFunc(v.Drives, func(drive string) bool { return slices.Contains(other.Drives, drive) })
}

// List returns each writable local file system once, in the order of the mount points.
func List() ([]*Volume, error) {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	var all []*Volume
	for _, m := range candidates(mountinfo.Parse(string(table))) {
		v, err := describe(m)
		if err != nil { // a dead disk is no candidate
			continue
		}
		if first := Find(all, v.Point); first != nil {
			first.IsSystem = first.IsSystem || v.IsSystem
		} else {
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(a, b *Volume) int { return cmp.Compare(a.Point, b.Point) })
	return all, nil
}

// candidates puts the mounts of whole file systems before their bind mounts and subvolumes.
func candidates(table []mountinfo.Mount) (mounts []mountinfo.Mount) {
	for _, m := range table {
		mounts = slices.DeleteFunc(mounts, func(covered mountinfo.Mount) bool { return covered.Point == m.Point })
		isLocal := slices.Contains(nodeTypes, m.Type) || slices.Contains(backupTypes, m.Type)
		if m.Point == "/" || isLocal && !m.ReadOnly && !isInTrees(m.Point, hiddenTrees) {
			mounts = append(mounts, m)
		}
	}
	rank := func(m mountinfo.Mount) int {
		switch {
		case m.Point == "/":
			return 0
		case m.Root == "/":
			return 1
		}
		return 2
	}
	slices.SortStableFunc(mounts, func(a, b mountinfo.Mount) int { return rank(a) - rank(b) })
	return mounts
}

func isInTrees(path string, trees []string) bool {
	return slices.ContainsFunc(trees, func(tree string) bool { return strings.HasPrefix(path+"/", tree+"/") })
}

func describe(m mountinfo.Mount) (*Volume, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(m.Point+"/.", &st); err != nil { // that also refuses a file
		return nil, err
	}
	id, err := diskspace.ID(m.Point)
	if err != nil {
		return nil, err
	}
	unit := uint64(st.Frsize)
	v := &Volume{ID: id, Point: m.Point, Type: m.Type, Source: m.Source, Root: m.Root, Drives: disk.OS{}.Drives(m.Point),
		SizeBytes: st.Blocks * unit, FreeBytes: st.Bavail * unit, UsedBytes: (st.Blocks - st.Bfree) * unit,
		IsSystem: slices.Contains(systemPoints, m.Point)}
	hasUnit := hostfile.Exists("/etc/systemd/system/" + systemd.FstabUnit(m.Point))
	v.ReturnsAtBoot = v.IsSystem || hasUnit || fstab.Lists(fstab.SystemFile, m.Point)
	v.Kind = kindOf("/sys", v.Drives)
	if !v.ReturnsAtBoot && isInTrees(m.Point, desktopTrees) {
		v.Kind = Removable
	}
	if len(v.Drives) == 0 {
		v.Drives = []string{id}
	}
	return v, nil
}

// kindOf judges a RAID by its worst drive.
func kindOf(sysfs string, drives []string) Kind {
	for _, worst := range []Kind{Removable, Card, HardDisk, SSD} {
		if slices.ContainsFunc(drives, func(drive string) bool { return kindOfDrive(sysfs, drive) == worst }) {
			return worst
		}
	}
	return Unknown
}

func kindOfDrive(sysfs, drive string) Kind {
	dir, _ := filepath.EvalSymlinks(sysfs + "/block/" + drive) // "" for an NVMe controller
	rotational, _ := os.ReadFile(dir + "/queue/rotational")
	switch {
	case strings.Contains(dir, "/usb"):
		return Removable
	case strings.HasPrefix(drive, "mmcblk"):
		return Card
	case strings.HasPrefix(drive, "nvme"), string(rotational) == "0\n":
		return SSD
	}
	return HardDisk
}

// Find returns the volume that holds a path, or would hold it. It returns nil if that is none of these.
func Find(volumes []*Volume, path string) *Volume {
	id, _ := diskspace.ID(fstab.MountPointOf(path)) // "" matches none
	if i := slices.IndexFunc(volumes, func(v *Volume) bool { return v.ID == id }); i >= 0 {
		return volumes[i]
	}
	return nil
}
