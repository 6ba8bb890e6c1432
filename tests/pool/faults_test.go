package pool

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// twoBoxes gives the first two members a disk each, so that both disks hold all pool data.
func (s *site) twoBoxes(first *harness.Disk) (a, b *harness.Node) {
	a, b = s.Nodes[0], s.Nodes[1]
	a.AddDisk(first)
	b.AddDisk(s.NewDisk(128 * mib))
	s.Says(s.t, "enabled", "pool", "enable", "--copies", "2")
	s.writePooled("film", 8*mib)
	return a, b
}

func TestTwoBoxesAndAWitness(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NoPool: true})
	a, b := s.twoBoxes(s.NewDisk(128 * mib))
	s.kill(b)
	s.write("in the store", 4*mib)
	s.verify("with one box")
	s.Says(t, "takes no writes.*may lose data", "pool", "status")
	s.Refuses(t, "last copy", "disk", "forget", s.id(a.Disks[0]))

	id := s.id(b.Disks[0])
	s.reinstall(b)
	b.Join(append(b.DiskFlags(), "--replace")...)
	b.Start()
	harness.Eventually(t, patience, "the new node", func() bool { return strings.Count(harness.Tail(b.Log, 1000), "node is up") == 2 })
	s.Says(t, "votes", "join", "--replace", "--config", b.Config)
	s.WaitPool("the new file to move", func(p report.Pool) bool { return p.UsedBytes >= 12*mib })
	s.Says(t, "healthy", "status", "--wait-healthy")
	if d := b.Disks[0].In(s.PoolStatus()); d.ID != id || d.PulledBytes > 0 {
		t.Errorf("disk %s has not come back as it was: %+v", id, d)
	}
	a.Kill()
	s.verify("with only the reinstalled box")
}

func TestPoolDiskFaults(t *testing.T) {
	machine.Need(t, machine.LoopDevices)
	s := newSite(t, testcluster.Options{NoPool: true})
	a, b := s.twoBoxes(s.NewExt4Disk(128 * mib))
	if b.Disks[0].Rot() == 0 {
		t.Fatal("no copy was damaged")
	}
	s.Says(t, `disk b:[^\n]* [1-9]\d* bad slots, [1-9]\d* repaired`, "scrub")
	s.Says(t, " 0 bad slots", "scrub", "--node", "b")

	b.Kill()
	plug := b.Disks[0].Unplug()
	b.Start()
	s.WaitDiskState(b.Disks[0], report.Missing)
	s.Says(t, "missing", "disk", "ls")
	s.refusesDisk("not mounted", b, b.Disks[0].Dir)
	if entries, err := os.ReadDir(b.Disks[0].Dir); err != nil || len(entries) > 0 {
		t.Errorf("the empty mount point holds %v: %v", entries, err)
	}
	plug()
	s.WaitDiskState(b.Disks[0], report.OK)

	a.Disks[0].Fail()
	s.write("onto a dead disk", 2*mib)
	s.WaitDiskState(a.Disks[0], report.Failed)
	s.Refuses(t, "degraded.*has failed", "status", "--check")
	a.AddDisk(s.NewDisk(128 * mib))
	s.WaitHealed()
	s.Says(t, "forgotten", "disk", "forget", s.id(a.Disks[0]))
	s.WaitIdle()
	b.Disks[0].Lose()
	b.Restart()
	s.verify("from the replacement alone")

	a.Disks[1].Lose()
	a.Restart()
	s.WaitDiskState(a.Disks[1], report.Missing)
	s.Refuses(t, "--accept-loss", "disk", "forget", s.id(a.Disks[1]))
	s.Refuses(t, "/film", "pool", "status", "--lost")
	for _, d := range []*harness.Disk{a.Disks[1], b.Disks[0]} {
		s.Says(t, "forgotten", "disk", "forget", "--accept-loss", s.id(d))
	}
	s.Refuses(t, "/film", "pool", "status", "--lost")
	if _, err := os.ReadFile(s.Mount("--quorum-wait", "3s").Path("film")); !errors.Is(err, syscall.EIO) {
		t.Errorf("reading a lost file: %v", err)
	}
	s.remove("film")
	s.remove("onto a dead disk")
	s.mount.Sync()
	s.Says(t, "no file", "pool", "status", "--lost")
}

func TestHangingPoolDisk(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NoPool: true})
	a, _ := s.twoBoxes(s.NewExt4Disk(128 * mib))
	resume := a.Disks[0].Hang()
	s.write("onto a hanging disk", 2*mib)
	s.WaitDiskState(a.Disks[0], report.Hanging)
	s.Says(t, "hanging", "disk", "ls")
	expect.Match(t, "^check it and its cable", s.advice(admin.FaultDisk).Next)
	s.verify("while a disk hangs")
	resume()
	s.WaitDiskState(a.Disks[0], report.OK)
	s.WaitIdle()
	s.Check()
}

// The survivor has missed the newest file, and the pool's disks are all on storage nodes.
func TestPoolRecovery(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NoPool: true})
	s.AddStorage("s1", s.NewDisk(128*mib))
	s.AddStorage("s2", s.NewDisk(128*mib))
	s.Run("pool", "enable", "--copies", "2")
	s.writePooled("film", 4*mib)
	s.WaitApplied()
	left := s.Followers()[0]
	left.Kill()
	s.writePooled("missed", 4*mib)
	delete(s.want, "missed")
	s.Mount().Unmount() // the storage nodes' roster is now ahead of the survivor's
	s.mount.Unmount()
	for _, n := range s.Nodes {
		n.Kill()
	}
	s.Says(t, "restart each storage node", "node", "recover", "--config", left.Config, "--yes")
	s.Nodes = []*harness.Node{left}
	left.Start()
	for _, n := range s.Storage {
		n.Restart()
		s.WaitDisks(n)
	}
	s.Says(t, "dfs pool resume", "pool", "status")
	s.verify("after the recovery")
	advice := s.advice(admin.FaultRecovered)
	s.paste(advice, "dfs fsck")
	expect.Match(t, "frees space", s.paste(advice, "dfs pool resume"))
	s.mount = s.Mount()
	s.writePooled("new", 4*mib)
	s.WaitIdle()
	s.verify("after new writes")
	s.Check()
}
