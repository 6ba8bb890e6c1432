package volume

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/host/systemd"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fstab"
)

// This file tells whether a mount returns at a boot, and what it takes for that.

// Boot says whether the next boot repeats a mount, or why it does not.
type Boot int

// The values of Boot.
const (
	Returns   Boot = iota
	Unlisted       // fstab has no line for the mount point
	NoAuto         // its line has the option noauto
	Malformed      // its line does not parse
	OtherDisk      // its line names another file system
)

const automountOption = "x-systemd.automount"

// IdleOption gives an automount its idle timeout.
const IdleOption = "x-systemd.idle-timeout"

// keptOptions go from a mount into its line, because they decide on owners, on names, or on what other programs write.
var keptOptions = []string{"uid", "gid", "umask", "dmask", "fmask", "codepage", "iocharset", "utf8",
	"compress", "compress-force", "noatime", "prjquota", "usrquota", "grpquota"}

// fuseDrivers has the type in fstab for a format on disk. The mount table calls them all fuseblk.
var fuseDrivers = map[string]string{"ntfs": "ntfs-3g", "exfat": "exfat-fuse"}

var fstabEscaper = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// wakeAutomounts mounts the local disks that wait for their first use. The descriptors stay open until the process
// ends, so that no idle timeout unmounts a disk between two questions. An absent disk would block the call for 90 s.
func (h *host) wakeAutomounts() {
	for _, line := range h.lines {
		mayBeLocal := isLocal(line.FSType) || slices.Contains([]string{"auto", "ntfs-3g", "exfat-fuse"}, line.FSType)
		if line.hasAny(automountOption) && mayBeLocal && hostfile.Exists(line.Source) && !isInTrees(line.Target, hiddenTrees) {
			_, _ = unix.Open(line.Target, unix.O_DIRECTORY|unix.O_CLOEXEC, 0) // a disk that fails is not listed
		}
	}
}

// bootOf judges by the first line for the mount point, as systemd does.
func (h *host) bootOf(ctx context.Context, m entry) Boot {
	if slices.Contains(systemPoints, m.Target) || hasEnabledUnit(ctx, m.Target) {
		return Returns
	}
	i := slices.IndexFunc(h.lines, func(line entry) bool { return fstab.SamePoint(line.Target, m.Target) })
	if i < 0 && fstab.Lists(h.fstab, m.Target) {
		return Malformed
	} else if i < 0 {
		return Unlisted
	}
	line := h.lines[i]
	namesDisk := line.UUID == m.UUID || m.UUID == "" || line.Source == m.Source || line.hasAny("bind", "rbind")
	isNoAuto := slices.Index(line.options(), "noauto") > slices.Index(line.options(), "auto")
	switch {
	case !namesDisk:
		return OtherDisk
	case isNoAuto && !line.hasAny(automountOption):
		return NoAuto
	}
	return Returns
}

func (h *host) hasIdleTimeout(m entry) bool {
	isTimeout := func(option string) bool {
		value, isSet := strings.CutPrefix(option, IdleOption+"=")
		return isSet && value != "0" && value != "infinity"
	}
	return slices.ContainsFunc(h.lines, func(line entry) bool {
		return fstab.SamePoint(line.Target, m.Target) && line.hasAny(automountOption) && slices.ContainsFunc(line.options(), isTimeout)
	})
}

func hasEnabledUnit(ctx context.Context, point string) bool {
	name := strings.TrimSuffix(systemd.FstabUnit(point), ".mount")
	return slices.ContainsFunc([]string{name + ".mount", name + ".automount"}, func(unit string) bool {
		return hostfile.Exists("/etc/systemd/system/"+unit) && systemd.IsEnabled(ctx, unit)
	})
}

// lineFor implements Mount.Line.
func (h *host) lineFor(ctx context.Context, m entry) string {
	fsType, options := m.FSType, []string{"nofail"}
	switch subvolume := "subvol=" + m.FSRoot; {
	case fsType == "btrfs" && m.hasAny(subvolume):
		options = append(options, subvolume)
	case fsType == "zfs", m.FSRoot != "/":
		return ""
	case fsType == "fuseblk":
		format, _ := exec.CommandContext(ctx, "blkid", "--probe", "--output", "value", "--match-tag", "TYPE", m.Source).Output()
		fsType = cmp.Or(fuseDrivers[strings.TrimSpace(string(format))], "auto") // also if blkid has failed
		options = append(options, ownerOptions(m.Target)...)
	}
	for _, option := range m.options() {
		if name, _, _ := strings.Cut(option, "="); slices.Contains(keptOptions, name) {
			options = append(options, option)
		}
	}
	columns := []string{h.stableSource(m), m.Target, fsType, strings.Join(options, ",")}
	for i, column := range columns {
		columns[i] = fstabEscaper.Replace(column)
	}
	return strings.Join(columns, " ") + " 0 0"
}

// stableSource avoids the name of a device, which may change at a boot. That of a logical volume stays, and its
// snapshots have its UUID. A loop device that mount has made for an image does not return at all.
func (h *host) stableSource(m entry) string {
	loop := "/sys/block/" + filepath.Base(m.Source) + "/loop/"
	isTemporary, _ := os.ReadFile(loop + "autoclear") // only a loop device has these files
	image, _ := os.ReadFile(loop + "backing_file")
	isLogical := slices.ContainsFunc(h.layers, func(l layer) bool { return l.Name == m.Source && l.Type == "lvm" })
	switch {
	case string(isTemporary) == "1\n":
		return strings.TrimSuffix(string(image), "\n")
	case isLogical || m.UUID == "":
		return m.Source
	}
	return "UUID=" + m.UUID
}

// ownerOptions infers what a FUSE driver keeps out of the mount table. All its files have one owner and one mode.
func ownerOptions(point string) []string {
	var top unix.Stat_t
	if unix.Stat(point, &top) != nil {
		return nil
	}
	fileMode := top.Mode
	entries, _ := os.ReadDir(point) // without a file, the directories' mask serves
	if i := slices.IndexFunc(entries, func(e os.DirEntry) bool { return e.Type().IsRegular() }); i >= 0 {
		if info, err := entries[i].Info(); err == nil {
			fileMode = uint32(info.Mode().Perm()) | 0o600
		}
	}
	return []string{fmt.Sprintf("uid=%d,gid=%d,dmask=%03o,fmask=%03o", top.Uid, top.Gid, ^top.Mode&0o777, ^fileMode&0o777)}
}
