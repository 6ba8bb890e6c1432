package pool

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// box is a storage node with a real file system, which has a copy of all data. A member has the other copy.
type box struct {
	*site
	node  *harness.Node
	disk  *harness.Disk
	drive *drive
}

func newBox(t *testing.T, kind string) *box {
	b := &box{site: newSite(t, testcluster.Options{Plain: true, Nodes: 2, NoPool: true})}
	b.disk = b.NewDisk(0)
	b.drive = newDrive(t, kind, b.Dir+"/first").mount(b.disk.Dir)
	b.node = b.AddStorage("box", b.disk)
	b.Nodes[0].AddDisk(b.NewDisk(64 * mib))
	b.Run("pool", "enable", "--copies", "2")
	b.writePooled("film", 2*mib)
	b.WaitIdle()
	return b
}

// restart waits until the leader has noticed the stop, so that no later state comes from the old process.
func (b *box) restart(meanwhile func()) {
	b.kill(b.node)
	meanwhile()
	b.node.Start()
}

func (b *box) verifyAlone() {
	b.WaitHealed()
	b.WaitIdle()
	b.Nodes[0].Disks[0].Lose()
	b.verify("from the box alone")
}

func (b *box) diskFault() admin.Warning {
	b.t.Helper()
	status := testcluster.Query[admin.Status](b.t, b.Cluster, "status")
	for _, f := range status.Faults {
		if f.Kind == admin.FaultDisk {
			return f
		}
	}
	b.t.Fatalf("no disk is among the faults %v", status.Faults)
	return admin.Warning{}
}

func TestAnIdleDiskDiesReturnsAndIsSwapped(t *testing.T) {
	tier.Long(t)
	onEachFileSystem(t, func(t *testing.T, kind string) {
		b := newBox(t, kind)
		b.restart(func() {}) // no write is pending, which could find the fault
		b.WaitDiskState(b.disk, report.OK)
		b.WaitIdle()

		b.drive.shutDown()
		b.WaitDiskState(b.disk, report.Failed)
		b.Refuses(t, "degraded.*has failed", "status", "--check")
		b.Refuses(t, "not checked to the end", "scrub")
		b.Says(t, `scrub of the working pool disks: a [-\d :]+UTC\n.*scrub of the store: a \d{4}-`, "status")
		must(t, unix.Unmount(b.disk.Dir, unix.MNT_DETACH))
		b.WaitDiskState(b.disk, report.Missing)
		b.drive.renew()
		b.drive.mount(b.disk.Dir)
		b.WaitDiskState(b.disk, report.OK)
		b.WaitIdle()

		b.drive.unplug()
		b.WaitDiskState(b.disk, report.Failed)
		b.drive.unmount()
		b.drive.mount(b.disk.Dir)
		b.WaitDiskState(b.disk, report.OK)
		if d := b.disk.In(b.PoolStatus()); d.PulledBytes > 0 {
			t.Errorf("the disk has not kept its data: %+v", d)
		}
		b.swapWithANewDisk()
		b.verifyAlone()
	})
}

func (b *box) swapWithANewDisk() {
	id, other := b.id(b.disk), b.NewDisk(0)
	second := newDrive(b.t, b.drive.kind, b.Dir+"/second").mount(other.Dir)
	b.node.AddDisk(other)
	b.restart(func() {
		b.drive.unmount()
		second.unmount()
		b.drive.mount(other.Dir)
		second.mount(b.disk.Dir)
	})
	b.WaitDiskState(b.disk, report.OK)
	b.WaitDiskState(other, report.OK)
	if d := other.In(b.PoolStatus()); d.ID != id || d.Serial != "first" {
		b.t.Errorf("want disk %s, got %+v", id, d)
	}
}

func TestADeadDiskIsReplacedAtItsMountPoint(t *testing.T) {
	tier.Long(t)
	b := newBox(t, "xfs")
	b.restart(b.drive.shutDown) // even a stat of its mount point fails now
	b.WaitDiskState(b.disk, report.Failed)
	fault := b.diskFault()
	expect.Match(t, "model loop, serial first.*"+b.disk.Dir, fault.Cause+fault.Next)
	b.Says(t, "model loop, serial first", "disk", "ls")
	b.paste(fault, "dfs disk forget")
	b.drive.unmount()
	second := newDrive(t, "xfs", b.Dir+"/second").mount(b.disk.Dir)
	b.paste(fault, "dfs disk add")
	b.WaitHealed()

	second.shutDown() // and now in the other order
	b.WaitDiskState(b.disk, report.Failed)
	fault = b.diskFault()
	second.unmount()
	b.refusesDisk("not mounted", b.node, b.disk.Dir)
	newDrive(t, "xfs", b.Dir+"/third").mount(b.disk.Dir)
	b.paste(fault, "dfs disk add")
	expect.Match(t, "has been replaced .*serial second", b.diskFault().Cause)
	b.paste(fault, "dfs disk forget")
	b.verifyAlone()
}

func TestStatusBringsBackADiskThatItsNodeDoesNotKnow(t *testing.T) {
	tier.Long(t)
	b := newBox(t, "xfs")
	b.restart(func() {
		must(t, os.RemoveAll(b.node.Data))
		b.drive.shutDown() // the node starts, although its flags name this disk
	})
	b.WaitDiskState(b.disk, report.Missing)
	b.drive.unmount()
	b.drive.mount(b.disk.Dir)
	fault := b.diskFault()
	expect.Match(t, "not known to that node", fault.Cause)
	b.paste(fault, "dfs disk add")
	b.verifyAlone()
}
