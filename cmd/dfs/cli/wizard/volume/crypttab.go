package volume

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Crypt is an open LUKS device.
type Crypt struct {
	Name string // in /dev/mapper
	UUID string // of the encrypted device below it
}

// layer is a block device with the LUKS devices that it needs.
type layer struct {
	device
	crypts []Crypt
}

// layersOn flattens the tree above a device.
func layersOn(below layer) (layers []layer) {
	for _, d := range below.Children {
		l := layer{d, slices.Clone(below.crypts)}
		if d.Type == "crypt" && below.UUID != "" {
			l.crypts = append(l.crypts, Crypt{Name: filepath.Base(d.Name), UUID: below.UUID})
		}
		layers = append(append(layers, l), layersOn(l)...)
	}
	return layers
}

// lockedBelow implements Volume.Locked. It goes by the UUID, because btrfs may have further devices beside its source.
func (h *host) lockedBelow(m entry) (locked []Crypt) {
	for _, l := range h.layers {
		for _, c := range l.crypts {
			if l.UUID != "" && l.UUID == m.UUID && !h.unlocksAtBoot(c) && !slices.Contains(locked, c) {
				locked = append(locked, c)
			}
		}
	}
	return locked
}

func (h *host) unlocksAtBoot(c Crypt) bool {
	table, _ := os.ReadFile(h.crypttab) // most machines have none
	for line := range strings.Lines(string(table)) {
		columns := strings.Fields(line)
		namesDevice := len(columns) > 1 && (columns[0] == c.Name || strings.Contains(columns[1], c.UUID))
		isNoAuto := len(columns) > 3 && slices.Contains(strings.Split(columns[3], ","), "noauto")
		if namesDevice && !isNoAuto && columns[0][0] != '#' {
			return true
		}
	}
	kernelArguments, _ := os.ReadFile("/proc/cmdline") // rd.luks.uuid= takes the place of a line
	return strings.Contains(string(kernelArguments), c.UUID)
}
