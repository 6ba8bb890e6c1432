package private

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// mountDisk gives the machine a disk at /mnt/NAME, whose contents outlast an unmount.
func (m *machine) mountDisk(t *testing.T, name string) {
	t.Helper()
	m.Must(t, "d="+name+"; mkdir /run/$d /mnt/$d && mount -t tmpfs -o size=256m disk /run/$d && mount -B /run/$d /mnt/$d", "")
}

func TestDiskAddOnOneBox(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := newMachine(t, harness.NewNetwork(t, 41), "a")
	m.mountDisk(t, "data")
	const systemDisk = "warning: /var/lib/bare[12] is on the system disk.*: run dfs disk forget"
	m.Must(t, "mount -o remount,size=2g /run/data && mkdir /var/lib/bare1 /var/lib/bare2", "")
	m.Must(t, "dfs init --allow-tmpfs --data /mnt/data --disk /var/lib/bare1 | tee out", systemDisk)
	m.Await(t, "dfs disk ls", " ok ")

	const paste = "grep -m 1 -o 'dfs disk forget.*' out | sh"
	m.Must(t, paste, "is forgotten")
	m.Await(t, "dfs disk add /var/lib/bare2 | tee out", systemDisk)
	m.Must(t, paste, "is forgotten")
}

// Only a cluster that was founded with --disk enables its pool by itself.
func TestDiskAddAdvisesAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := newMachine(t, harness.NewNetwork(t, 41), "a")
	m.mountDisk(t, "disk1")
	m.mountDisk(t, "disk2")
	m.Must(t, "dfs init && dfs status --wait-healthy", "")
	m.Must(t, "dfs disk add --allow-tmpfs /mnt/disk1 >out && ! grep warning out && cat out", "needs a second disk")
	m.fails(t, "dfs pool enable", "works without a pool")
	m.Must(t, "echo text >f && dfs cp f dfs:/f", "")
	m.Must(t, "dfs disk add --allow-tmpfs /mnt/disk2 | tee out", "--parity 1 --across disks")
	m.fails(t, "dfs pool enable", "--parity 1 --across disks")
	m.Must(t, "grep -o 'dfs pool enable.*' out | sh 2>&1", "warning: no disk can take a standby")
	m.Must(t, "dfs pool status", "across the disks of node a")
}

func TestJoinReplaceReturnsPoolDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 42)
	a, b, c := newMachine(t, network, "a"), newMachine(t, network, "b"), newMachine(t, network, "c")
	join := joinLines(t, a.Must(t, "dfs init", ""))
	b.Must(t, join[0], "node b votes")
	c.Must(t, join[1], "node c votes")
	b.mountDisk(t, "disk1")
	c.mountDisk(t, "disk1")
	c.mountDisk(t, "disk2")
	b.Must(t, "dfs disk add --allow-tmpfs /mnt/disk1", "run: dfs pool enable --parity 1")
	c.Must(t, "dfs disk add --allow-tmpfs /mnt/disk1 && dfs disk add --allow-tmpfs /mnt/disk2 && dfs pool enable --copies 2", "")
	a.Must(t, "head -c 3M /dev/urandom >f && dfs cp f dfs:/large && dfs pool status --wait-idle", "")

	c.Must(t, "systemctl stop && rm -r /var/lib/dfs/node && umount /mnt/disk2", "")
	c.Must(t, "dfs join --replace | tee out", "(?s)/mnt/disk1 is back.*/mnt/disk2 is not back")
	c.Must(t, "ls -A /mnt/disk2 && stat -c %U /mnt/disk2", "^root\n")
	c.Must(t, "mount -B /run/disk2 /mnt/disk2 && grep -o 'dfs disk add.*' out | tail -n 1 | sh", "keeps its data")
	c.Must(t, "dfs join --replace >out && ! grep 'pool disk' out && dfs status --wait-healthy", "")

	c.Must(t, reinstall+" && rm -r /etc/systemd/system/dfs.service.d", "")
	c.Must(t, "dfs join --replace "+a.token(t, "--role node"), "(?s)/mnt/disk1 is back.*/mnt/disk2 is back")
	a.Must(t, "dfs status --wait-healthy", "")
	b.Must(t, "systemctl stop", "")
	a.Must(t, "dfs read /large | cmp - f", "")
}
