package salvage

import (
	"os"
	"path/filepath"
	"testing"
)

func TestNamesOutlastTheDevicesHeader(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"missing": os.Remove,
		"cut off": func(path string) error { return os.Truncate(path, 20) },
		"zeroed":  func(path string) error { return os.WriteFile(path, make([]byte, 64), 0o600) },
		"huge":    func(path string) error { return os.Truncate(path, 64<<20) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newHousehold(t)
			opt, standby, _ := f.saveWithStandby()
			must(t, damage(filepath.Join(standby, "blocks/device.meta")))
			if r := run(t, opt); r.Standby != standby {
				t.Fatalf("the report is %+v", r)
			}
			checkFiles(t, f.path("dest/files"), f.want)
		})
	}
}

func TestADiskIsFoundInItsSubdirectory(t *testing.T) {
	f := newHousehold(t)
	opt, outer := f.save(), t.TempDir()
	must(t, os.Rename(opt.Disks[0], filepath.Join(outer, "pool")))
	opt.Disks[0] = outer
	run(t, opt)
	checkFiles(t, f.path("dest/files"), f.want)
}
