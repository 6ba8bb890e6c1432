package service

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

func TestThePackageSkipsNoReleaseWhileDfsRuns(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := boot(t, map[string]string{"fstab": ""})
	c.run("umount --all --lazy --internal-only --no-canonicalize --types fuse.dfs,fuseblk.dfs") // its copies of other tests' mounts
	const installing = "0.10.0+20270108.120000.abc1234"
	preinst := expect.Value(os.Getwd()) + "/../../packaging/debian/preinst upgrade "
	isSkip := map[string]bool{
		"0~git20261201.120000.9524aa8": true, "0.1.0+1": true, "0.8.0+1": true, "0.12.0+1": true,
		"0.9.0+20270108.120000.f96fd35": false, "0.10.0+1": false, "0.11.2+1": false,
	}
	check := func(when string, isRunning bool) {
		for installed, isSkip := range isSkip {
			out, err := c.try(preinst + installed + " " + installing)
			if want := isSkip && isRunning; (err != nil) != want || strings.Contains(out, "systemctl stop") != want {
				t.Errorf("%s, from %s: %v\n%s", when, installed, err, out)
			}
		}
	}
	check("without dfs", false)
	c.addDevices()
	c.run("dfs init --allow-tmpfs --listen " + harness.FreeAddress(t))
	check("with a node", true)
	c.run("mkdir /mnt/dfs && dfs mount /mnt/dfs && systemctl stop dfs")
	check("with a mount", true)
}
