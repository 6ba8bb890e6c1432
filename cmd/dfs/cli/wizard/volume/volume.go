// Package volume lists the file systems of this machine that dfs setup may propose. It changes nothing,
// except that it wakes automounts.
package volume

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/space/diskspace"
	"dfs/pool/disk"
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
	Point, Type string // Point is that of the first mount
	Label       string
	Mounts      []Mount  // also of its subvolumes and bound directories; the first suits dfs best
	Drives      []string // the kernel's names, or else the ID
	Kind        Kind
	Branches    []Branch
	Locked      []Crypt // the devices below it that the next boot leaves locked

	SizeBytes, FreeBytes, UsedBytes uint64

	IsSystem bool // it has the system, or the users' homes
	IsTaken  bool // it belongs to another program, like the volume of a pod
}

// Mount is a place at which a volume is mounted.
type Mount struct {
	Point string
	Boot  Boot
	// Line is for fstab, unless the mount returns. It is "" if one line cannot repeat the mount, as for a bound
	// directory, or for ZFS, which needs a change that also unmounts a dataset's children.
	Line string
	// HasIdleTimeout says that its line in fstab lets systemd unmount it when nobody uses it.
	HasIdleTimeout bool
}

var (
	nodeTypes      = []string{"ext4", "xfs", "btrfs", "zfs"}
	backupTypes    = []string{"ext2", "ext3", "f2fs", "exfat", "vfat", "ntfs", "ntfs3", "fuseblk"}
	ownerlessTypes = []string{"exfat", "vfat", "fuseblk"}
	systemPoints   = []string{"/", "/usr", "/var", "/var/lib", "/home", "/root"}
	hiddenTrees    = []string{"/boot", "/efi", "/etc", "/snap", "/tmp", "/var/log", "/var/lib/docker", "/var/snap"}
	desktopTrees   = []string{"/media", "/run/media"}
	// Programs mount their disks in programTrees, except in ownerTrees. Fedora CoreOS has /mnt and /srv in /var.
	// Proxmox mounts its guests' storage in /mnt/pve, and its backup server's in /mnt/datastore.
	programTrees = []string{"/mnt/datastore", "/mnt/pve", "/nix", "/opt", "/run", "/usr", "/var"}
	ownerTrees   = []string{"/run/media", "/var/lib/dfs", "/var/mnt", "/var/srv"}
)

// SuitsNode reports whether the file system can hold a store or a pool disk.
func (v *Volume) SuitsNode() bool { return slices.Contains(nodeTypes, v.Type) }

// HasOneOwner reports whether the options of the mount decide who owns all its files.
func (v *Volume) HasOneOwner() bool { return slices.Contains(ownerlessTypes, v.Type) }

// SharesDrive reports whether one dead drive takes both file systems.
func (v *Volume) SharesDrive(other *Volume) bool {
	return slices.ContainsFunc(v.Drives, func(drive string) bool { return slices.Contains(other.Drives, drive) })
}

// Points returns the points of all mounts.
func (v *Volume) Points() (points []string) {
	for _, m := range v.Mounts {
		points = append(points, m.Point)
	}
	return points
}

// MountOf returns the mount that holds a path of the volume. The path has no symbolic links.
func (v *Volume) MountOf(path string) Mount {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if i := slices.Index(v.Points(), path); i >= 0 {
			return v.Mounts[i]
		}
	}
	return v.Mounts[0]
}

// host is what a machine says of its disks.
type host struct {
	fstab, crypttab string   // paths
	proxmox         []string // paths of its lists of storage
	lines           []entry
	layers          []layer
}

// List returns each writable local file system once, in the order of the mount points.
func List(ctx context.Context) ([]*Volume, error) {
	proxmox := []string{"/etc/pve/storage.cfg", "/etc/proxmox-backup/datastore.cfg"}
	return (&host{fstab: fstab.SystemFile, crypttab: "/etc/crypttab", proxmox: proxmox}).list(ctx)
}

func (h *host) list(ctx context.Context) (all []*Volume, err error) {
	if h.lines, err = readFstab(ctx, h.fstab); err != nil {
		return nil, err
	}
	h.wakeAutomounts()
	mounts, mountsErr := readMounts(ctx)
	devices, devicesErr := readDevices(ctx)
	if err := cmp.Or(mountsErr, devicesErr); err != nil {
		return nil, err
	}
	h.layers = layersOn(layer{Children: devices})
	for _, m := range h.ranked(ctx, candidates(mounts)) {
		v, err := h.describe(m)
		if err != nil { // a dead disk is no candidate
			continue
		}
		if first := Find(all, v.Point); first != nil {
			first.Mounts = append(first.Mounts, m.Mount)
			first.IsSystem = first.IsSystem || v.IsSystem
			first.IsTaken = first.IsTaken || v.IsTaken && m.FSRoot == "/" // a program may use a directory of any disk
		} else {
			all = append(all, v)
		}
	}
	for _, b := range branches(mounts) {
		if v := Find(all, b.Dir); v != nil {
			v.Branches = append(v.Branches, b)
		}
	}
	h.markProxmoxStorage(all)
	slices.SortFunc(all, func(a, b *Volume) int { return cmp.Compare(a.Point, b.Point) })
	return all, nil
}

func isLocal(fsType string) bool {
	return slices.Contains(nodeTypes, fsType) || slices.Contains(backupTypes, fsType)
}

func candidates(table []entry) (mounts []entry) {
	for _, m := range table {
		mounts = slices.DeleteFunc(mounts, func(covered entry) bool { return covered.Target == m.Target })
		isWritable := !m.hasAny("ro", "emergency_ro", "shutdown") // ext4 shows the last two after an error
		if m.Target == "/" || isLocal(m.FSType) && isWritable && !isInTrees(m.Target, hiddenTrees) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

// candidate is a mount that setup may list.
type candidate struct {
	entry
	Mount
}

// ranked puts the best mount of each file system first.
func (h *host) ranked(ctx context.Context, mounts []entry) (all []candidate) {
	for _, m := range mounts {
		c := candidate{m, Mount{Point: m.Target, Boot: h.bootOf(ctx, m), HasIdleTimeout: h.hasIdleTimeout(m)}}
		if c.Boot != Returns {
			c.Line = h.lineFor(ctx, m)
		}
		all = append(all, c)
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return a.rank() - b.rank() })
	return all
}

func (c candidate) rank() int {
	switch isWhole := c.FSRoot == "/"; {
	case c.Point == "/":
		return 0
	case IsOfProgram(c.Point):
		return 5
	case isWhole && c.Boot == Returns:
		return 1
	case isWhole:
		return 2
	case !isEmpty(c.Point):
		return 3
	}
	return 4 // an empty subvolume beside one with files was made for another purpose
}

func isEmpty(dir string) bool {
	entries, _ := os.ReadDir(dir) // describe refuses a dead disk
	return len(entries) == 0
}

func isInTrees(path string, trees []string) bool {
	return slices.ContainsFunc(trees, func(tree string) bool { return strings.HasPrefix(path+"/", tree+"/") })
}

// IsOfProgram reports whether a mount point lies where programs keep their data.
func IsOfProgram(point string) bool {
	return isInTrees(point, programTrees) && !isInTrees(point, ownerTrees)
}

func (h *host) describe(m candidate) (*Volume, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(m.Point+"/.", &st); err != nil { // that also refuses a file
		return nil, err
	}
	id, err := diskspace.ID(m.Point)
	if err != nil {
		return nil, err
	}
	unit := uint64(st.Frsize)
	v := &Volume{ID: id, Point: m.Point, Type: m.FSType, Label: m.Label, Mounts: []Mount{m.Mount},
		Drives: disk.OS{}.Drives(m.Point), Locked: h.lockedBelow(m.entry),
		SizeBytes: st.Blocks * unit, FreeBytes: st.Bavail * unit, UsedBytes: (st.Blocks - st.Bfree) * unit,
		IsSystem: slices.Contains(systemPoints, m.Point), IsTaken: IsOfProgram(m.Point)}
	v.Kind = kindOf("/sys", v.Drives)
	if m.Boot != Returns && isInTrees(m.Point, desktopTrees) {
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
