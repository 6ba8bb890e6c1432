package volume

import (
	"os"
	"path/filepath"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
)

var fstabEscaper = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// FstabCommand returns the command that makes the file system return at a boot. It returns "" if one line cannot do
// that, as for a bind mount, or for ZFS, which needs a change that also unmounts a dataset's children.
func (v *Volume) FstabCommand() string {
	options := "nofail"
	switch {
	case v.Type == "btrfs":
		options += ",subvol=" + fstabEscaper.Replace(v.Root)
	case v.Type == "zfs", v.Root != "/":
		return ""
	}
	source := stableName("/dev/disk/by-uuid", v.Source)
	line := strings.Join([]string{fstabEscaper.Replace(source), fstabEscaper.Replace(v.Point), v.Type, options, "0 0"}, " ")
	return `printf '\n%s\n' ` + escape.ShellWord(line) + " | sudo tee -a " + fstab.SystemFile
}

// stableName returns the UUID of a device, because its name may change at a boot. Without one, it returns the device.
func stableName(byUUID, device string) string {
	wanted, err := filepath.EvalSymlinks(device)
	if err != nil {
		return device
	}
	links, _ := os.ReadDir(byUUID) // a machine without udev has none
	for _, link := range links {
		if target, _ := filepath.EvalSymlinks(filepath.Join(byUUID, link.Name())); target == wanted {
			return "UUID=" + link.Name()
		}
	}
	return device
}
