package service

import (
	"fmt"
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// The sandbox reaches the store, a disk in /mnt and a disk in /home in three different ways.
func TestAStarSparesTheDirectoriesOfAnUpgradedBox(t *testing.T) {
	tier.Long(t)
	b := newLoneBox(t)
	install := func(source, binary string) {
		b.run(fmt.Sprintf("PREFIX=/usr %s/packaging/install.sh install %s && systemctl daemon-reload", source, binary))
	}
	installOld := func() { install(harness.Release09.Source(t), harness.Release09.Binary(t)) }
	const disks = "/mnt/ssd /mnt/disk1 /home/disk2 /mnt/backup"
	const star = "for d in " + disks + "; do rm -r $d/*; done"
	wantWhole := func(name string) {
		b.Helper()
		b.run("dfs status --wait-healthy --wait 100s")
		b.run("dfs read /first | cmp - /run/film && dfs cp /run/film dfs:/" + name + " && dfs backup job run nightly")
		b.run("dfs backup ls /mnt/backup/dfs-backup && test $(dfs disk ls | grep -c ' ok ') = 2")
	}

	installOld()
	b.run("mount -t tmpfs home /home && for d in " + disks + `; do
		mountpoint -q $d || mount --mkdir -t tmpfs -o size=1g,mode=755 disk $d; echo film >$d/film; done`)
	b.run("mkdir /mnt/disk1/pool /home/disk2/pool && dfs init --encrypt --allow-unencrypted --id box --data /mnt/ssd/dfs " +
		"--disk /home/disk2/pool --listen " + harness.FreeAddress(b))
	b.run("dfs disk add --allow-unencrypted /mnt/disk1/pool && dfs pool enable --parity 1 --across disks")
	b.run("head -c 1M /dev/urandom >/run/film && dfs cp /run/film dfs:/first")
	b.run("dfs backup init --no-encryption /mnt/backup/dfs-backup && dfs backup job add nightly /mnt/backup/dfs-backup --every 1d --no-encryption")

	tree := expect.Value(os.Getwd()) + "/../.."
	install(tree, harness.Binary(t))
	b.run("systemctl restart dfs && " + star)
	wantWhole("running")
	b.run("systemctl restart dfs")
	wantWhole("restarted")

	b.run(star + " && sh " + tree + "/packaging/debian/prerm upgrade")
	installOld()
	b.run("systemctl restart dfs")
	wantWhole("back")
}
