package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The file system is on "top". A text that begins with ">" is the target of a link.
var sysfsCases = map[string]struct {
	files    map[string]string
	gone     bool
	hardware Hardware
}{
	"SATA partition": {hardware: Hardware{"Big 4T", "S1"}, files: map[string]string{"top": ">sda/sda1",
		"sda/sda1/partition": "1\n", "sda/device/state": "running\n", "sda/device/model": "Big  4T  \n",
		"sda/device/vpd_pg80": "\x00\x80\x00\x30  S1"}},
	"USB": {hardware: Hardware{"Big_4T", "S2"}, files: map[string]string{"top": ">sda", "sda/dev": "8:0\n",
		"sda/device/model": "Bridge", "b8:0": "E:ID_MODEL=Big_4T\nE:ID_SERIAL_SHORT=S2\n"}},
	"odd firmware": {hardware: Hardware{"a [0m b", strings.Repeat("9", hardwareBytesMax)}, files: map[string]string{
		"top/device/model": "a\x1b[0m\n\xffb", "top/device/serial": strings.Repeat("9", 999)}},
	"removed": {gone: true},
	"offline": {gone: true, files: map[string]string{"top": ">sda/sda1", "sda/sda1/partition": "1\n",
		"sda/device/state": "offline\n"}},
	"being reset":             {files: map[string]string{"top/device/state": "resetting\n"}},
	"LUKS on a removed drive": {gone: true, files: map[string]string{"top/slaves/sda": ">sda"}},
	"half a mirror": {files: map[string]string{"top/slaves/sda": ">sda", "top/slaves/sdb": ">sdb",
		"sda/size": "0\n", "sdb/size": "8\n", "sdb/serial": "S3"}},
}

func TestWhatSysfsKnows(t *testing.T) {
	for name, c := range sysfsCases {
		root := t.TempDir()
		for path, text := range c.files {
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
		b := blockDevices{pattern: root + "/top", udev: root}
		if b.gone() != c.gone || b.hardware() != c.hardware {
			t.Errorf("%s: gone is %v, and the hardware %q", name, b.gone(), b.hardware())
		}
	}
}
