package disk

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/space/diskspace"
)

// hardwareBytesMax bounds a model and a serial number.
const hardwareBytesMax = 128

// blockDevices is what sysfs knows about the devices of one file system. The zero value knows nothing, as for ZFS.
type blockDevices struct {
	pattern string // matches their directories
	udev    string // the directory of udev's database
}

// devicesOf finds the devices of the file system that holds path.
func (m OS) devicesOf(path string) blockDevices {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return blockDevices{}
	}
	b := blockDevices{udev: "/run/udev/data"}
	sysfs := cmp.Or(m.Sysfs, "/sys")
	b.pattern = sysfs + fmt.Sprintf("/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	const uuidDigits = 32
	if id, _ := diskspace.ID(path); len(id) == uuidDigits {
		b.pattern = sysfs + fmt.Sprintf("/fs/btrfs/%s-%s-%s-%s-%s/devices/*", id[:8], id[8:12], id[12:16], id[16:20], id[20:])
	}
	if links, _ := filepath.Glob(b.pattern); len(links) == 0 {
		return blockDevices{}
	}
	return b
}

// drives returns the directories of the whole drives below partitions, LUKS, LVM and RAID. It looks anew each time,
// because a mounted file system can move to other drives.
func (b blockDevices) drives() (dirs []string, err error) {
	links, err := filepath.Glob(b.pattern)
	if err != nil {
		return nil, err
	}
	if len(links) == 0 {
		_, err = os.ReadDir(filepath.Dir(b.pattern)) // Glob hides errors such as EMFILE
		return nil, err
	}
	for ; len(links) > 0; links = links[1:] {
		dir, err := filepath.EvalSymlinks(links[0])
		if os.IsNotExist(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		if attribute(dir, "partition") != "" {
			dir = filepath.Dir(dir)
		}
		lower, _ := filepath.Glob(dir + "/slaves/*")
		if len(lower) == 0 {
			dirs = append(dirs, dir)
		}
		links = append(links, lower...)
	}
	return dirs, nil
}

// nvmeNamespace matches the name of a block device that is a part of an NVMe drive.
var nvmeNamespace = regexp.MustCompile(`^(nvme\d+)n\d+$`)

// driveNames implements Device.Drives.
func (b blockDevices) driveNames() (names []string) {
	if b.pattern == "" {
		return nil
	}
	drives, _ := b.drives() // none after an error
	for _, drive := range drives {
		if hidesDrives(drive) {
			return nil
		}
		names = append(names, nvmeNamespace.ReplaceAllString(filepath.Base(drive), "$1"))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hidesDrives reports whether a device has no hardware of its own, like a ZFS volume or a network block device.
func hidesDrives(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "device"))
	return err != nil && attribute(dir, "loop/backing_file") == ""
}

// areSSDs implements Dir.IsSSD. Memory cards and USB sticks do not rotate either, but are slow and wear out soon.
func (b blockDevices) areSSDs() bool {
	if b.pattern == "" {
		return false
	}
	isOther := func(drive string) bool {
		mayBeCardOrStick := strings.HasPrefix(filepath.Base(drive), "mmcblk") || strings.Contains(drive, "/usb")
		return mayBeCardOrStick || hidesDrives(drive) || attribute(drive, "queue/rotational") != "0"
	}
	drives, _ := b.drives() // none after an error
	return len(drives) > 0 && !slices.ContainsFunc(drives, isOther)
}

// gone reports whether the kernel has given up all drives of the file system. It sends them no command.
func (b blockDevices) gone() bool {
	if b.pattern == "" {
		return false
	}
	drives, err := b.drives()
	return err == nil && !slices.ContainsFunc(drives, isOnline)
}

func isOnline(drive string) bool {
	switch attribute(drive, "device/state") {
	case "offline", "transport-offline", "dead": // of SCSI and NVMe
		return false
	}
	return attribute(drive, "size") != "0"
}

// hardware describes the file system's drive, unless it has several.
func (b blockDevices) hardware() Hardware {
	if b.pattern == "" {
		return Hardware{}
	}
	drives, _ := b.drives()
	if drives = slices.Compact(drives); len(drives) != 1 {
		return Hardware{}
	}
	drive := drives[0]
	if image := attribute(drive, "loop/backing_file"); image != "" {
		return Hardware{Model: "loop", Serial: printable(filepath.Base(image))}
	}
	// udev has asked the drive itself, where sysfs has a shortened model, or that of a USB bridge.
	udev := map[string]string{}
	for line := range strings.Lines(attribute(b.udev, "b"+attribute(drive, "dev"))) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		udev[key] = value
	}
	const pageHeaderBytes = 4
	page := attribute(drive, "device/vpd_pg80")
	model := cmp.Or(udev["E:ID_MODEL"], attribute(drive, "device/model"))
	serial := cmp.Or(udev["E:ID_SERIAL_SHORT"], attribute(drive, "device/serial"), attribute(drive, "serial"),
		page[min(len(page), pageHeaderBytes):])
	return Hardware{Model: printable(model), Serial: printable(serial)}
}

// attribute returns "" for a file that cannot be read.
func attribute(dir, name string) string {
	b, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(b))
}

// printable reduces a firmware's text to words of ASCII.
func printable(text string) string {
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }), " ")
	return text[:min(len(text), hardwareBytesMax)]
}
