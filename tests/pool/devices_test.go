package pool

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/internal/pool/report"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// box is a storage node with a real file system, which has a copy of all data. A member has the other copy.
type box struct {
	*site
	node  *harness.Node
	disk  *harness.Disk
	drive *drive
}

func newBox(t *testing.T, kind string) *box {
	b := &box{site: newSite(t, harness.Options{Nodes: 2})}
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
	b.waitHealed()
	b.WaitIdle()
	b.Nodes[0].Disks[0].Lose()
	b.verify("from the box alone")
}

func (b *box) diskFault() admin.Warning {
	b.t.Helper()
	var status admin.Status
	b.must(json.Unmarshal([]byte(b.Run("status", "--json")), &status))
	for _, f := range status.Faults {
		if f.Kind == admin.FaultDisk {
			return f
		}
	}
	b.t.Fatalf("no disk is among the faults %v", status.Faults)
	return admin.Warning{}
}

// paste runs a command of a next step, without any help in finding the cluster.
func (b *box) paste(next, command string) {
	b.t.Helper()
	found := regexp.MustCompile(`dfs (` + command + ` .*?)(, |; |$)`).FindStringSubmatch(next)
	if found == nil {
		b.t.Fatalf("%q lacks %q", next, command)
	}
	if out, err := b.TryBoth(strings.Fields(strings.ReplaceAll(found[1], "'", ""))...); err != nil {
		b.t.Fatalf("%s: %v\n%s", found[1], err, out)
	}
}

func TestAnIdleDiskDiesReturnsAndIsSwapped(t *testing.T) {
	tier.Long(t)
	onEachFileSystem(t, func(t *testing.T, kind string) {
		b := newBox(t, kind)
		b.restart(func() {}) // no write is pending, which could find the fault
		b.waitState(b.disk, report.OK)
		b.WaitIdle()

		b.drive.shutDown()
		b.waitState(b.disk, report.Failed)
		b.refuses("degraded.*has failed", "status", "--check")
		b.refuses("not checked to the end", "scrub")
		b.says(`scrub of the working pool disks: a [-\d :]+UTC\n.*scrub of the store: a \d{4}-`, "status")
		b.must(unix.Unmount(b.disk.Dir, unix.MNT_DETACH))
		b.waitState(b.disk, report.Missing)
		b.drive.renew()
		b.drive.mount(b.disk.Dir)
		b.waitState(b.disk, report.OK)
		b.WaitIdle()

		b.drive.unplug()
		b.waitState(b.disk, report.Failed)
		b.drive.unmount()
		b.drive.mount(b.disk.Dir)
		b.waitState(b.disk, report.OK)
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
	b.waitState(b.disk, report.OK)
	b.waitState(other, report.OK)
	if d := other.In(b.PoolStatus()); d.ID != id || d.Serial != "first" {
		b.t.Errorf("want disk %s, got %+v", id, d)
	}
}

func TestADeadDiskIsReplacedAtItsMountPoint(t *testing.T) {
	tier.Long(t)
	b := newBox(t, "xfs")
	b.restart(b.drive.shutDown) // even a stat of its mount point fails now
	b.waitState(b.disk, report.Failed)
	fault := b.diskFault()
	b.match("model loop, serial first.*"+b.disk.Dir, "", fault.Cause+fault.Next)
	b.says("model loop, serial first", "disk", "ls")
	b.paste(fault.Next, "disk forget")
	b.drive.unmount()
	second := newDrive(t, "xfs", b.Dir+"/second").mount(b.disk.Dir)
	b.paste(fault.Next, "disk add")
	b.waitHealed()

	second.shutDown() // and now in the other order
	b.waitState(b.disk, report.Failed)
	fault = b.diskFault()
	second.unmount()
	b.refusesDisk("not mounted", b.node, b.disk.Dir)
	newDrive(t, "xfs", b.Dir+"/third").mount(b.disk.Dir)
	b.paste(fault.Next, "disk add")
	b.match("has been replaced .*serial second", "", b.diskFault().Cause)
	b.paste(fault.Next, "disk forget")
	b.verifyAlone()
}

func TestStatusBringsBackADiskThatItsNodeDoesNotKnow(t *testing.T) {
	tier.Long(t)
	b := newBox(t, "xfs")
	b.restart(func() {
		b.must(os.RemoveAll(b.node.Data))
		b.drive.shutDown() // the node starts, although its flags name this disk
	})
	b.waitState(b.disk, report.Missing)
	b.drive.unmount()
	b.drive.mount(b.disk.Dir)
	fault := b.diskFault()
	b.match("not known to that node", "", fault.Cause)
	b.paste(fault.Next, "disk add")
	b.verifyAlone()
}
