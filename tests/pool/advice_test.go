package pool

import (
	"os"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const adviceDiskBytes = 32 * mib

// newAdvisedSite has 2+1 on two members and a storage node, so no node is spare. The cluster is plain, where a pasted
// command must name the cluster itself. rebuildBytes is what replacing one disk may cost.
func newAdvisedSite(t *testing.T) (s *site, rebuildBytes uint64) {
	machine.Need(t, machine.LoopDevices)
	s = newSite(t, testcluster.Options{Plain: true, NoPool: true})
	s.Nodes[0].AddDisk(s.NewExt4Disk(adviceDiskBytes))
	s.Nodes[1].AddDisk(s.NewExt4Disk(adviceDiskBytes))
	s.AddStorage("s1").AddDisk(s.NewDisk(adviceDiskBytes))
	s.Run("pool", "enable", "--parity", "1", "--heal-after", "5s")
	s.writeFilms(3)
	s.waitLayout(layout{data: 2, spare: 1})
	return s, s.PoolStatus().UsedBytes / 2 * 13 / 10
}

func TestFollowingTheAdviceOnDisks(t *testing.T) {
	tier.Long(t)
	s, rebuildBytes := newAdvisedSite(t)
	a, b, box := s.Nodes[0], s.Nodes[1], s.Storage[0]

	s.costs(rebuildBytes, func() { // a failed disk, which is forgotten first
		a.Disks[0].Fail()
		failed := s.advice(admin.FaultDisk)
		s.paste(failed, "dfs disk forget")
		expect.Match(t, "starts to rewrite that data in 3 days", s.advice(admin.WarnNarrowing).Cause)
		expect.Match(t, "dfs disk add DIR", s.advice(admin.FaultCopies).Next)
		a.Disks[0].Replace(harness.Ext4, adviceDiskBytes)
		s.paste(failed, "dfs disk add")
	})
	s.costs(rebuildBytes, func() { // a dead disk, whose successor is added first
		b.Kill()
		b.Disks[0].Replace(harness.Ext4, adviceDiskBytes)
		b.Start()
		s.paste(s.advice(admin.FaultDisk), "dfs disk add")
		s.WaitHealed()
		replaced := s.advice(admin.FaultDisk)
		expect.Match(t, "has been replaced", replaced.Cause)
		s.paste(replaced, "dfs disk forget")
	})
	s.costs(0, func() { // a disk that is not mounted
		box.Kill()
		plug := box.Disks[0].Unplug()
		box.Start()
		expect.Match(t, "^mount it again", s.advice(admin.FaultDisk).Next)
		plug()
	})
	s.costs(0, func() { // a disk whose node has a new data directory
		box.Kill()
		must(t, os.RemoveAll(box.Data))
		box.Start()
		s.paste(s.advice(admin.FaultDisk), "dfs disk add")
	})
	s.costs(0, func() { // a clone
		clone := s.NewDisk(adviceDiskBytes)
		must(t, os.CopyFS(clone.Dir, os.DirFS(box.Disks[0].Dir)))
		s.AddStorage("s2", clone)
		s.paste(s.advice(admin.FaultDisk), "dfs disk forget")
	})
	s.verify("after all repairs")
}

func TestFollowingTheAdviceOnBoxes(t *testing.T) {
	tier.Long(t)
	s, rebuildBytes := newAdvisedSite(t)
	dataBytes := s.PoolStatus().UsedBytes

	s.costs(0, func() { // a box that is off for longer than --heal-after
		s.kill(s.Storage[0])
		s.paste(s.advice(admin.WarnNarrowing), "dfs pool narrow --in")
		s.WaitPool("the leader to give up the box", func(p report.Pool) bool { return p.Work.Blocked != "" })
		expect.Match(t, "in 14 days", s.advice(admin.WarnNarrowing).Cause)
		s.Says(t, "narrowing starts in 33[56]h.*now: dfs pool narrow", "pool", "status")
		expect.Match(t, "^start node s1", s.advice(admin.FaultNode).Next)
		s.Storage[0].Start()
	})
	s.costs(rebuildBytes, func() { // a box that is gone, and gets a successor
		s.kill(s.Storage[0])
		gone := s.advice(admin.FaultNode)
		expect.Match(t, "add a node with a disk", gone.Next)
		s.addBoxes(1, adviceDiskBytes)
		s.paste(gone, "dfs node remove")
	})
	s.costs(dataBytes*22/10, func() { // a box that is gone, and gets none
		s.kill(s.Storage[1])
		s.paste(s.advice(admin.WarnNarrowing), "dfs pool narrow")
		s.waitLayout(twoCopies)
		s.paste(s.advice(admin.FaultNode), "dfs node remove")
	})
	s.verify("on two boxes")
	s.followAdviceOnRoom(dataBytes)
	s.followAdviceOnLoss()
}

// followAdviceOnRoom begins with two copies on two members.
func (s *site) followAdviceOnRoom(dataBytes uint64) {
	s.costs(dataBytes*13/10, func() { // one node with a disk is too few
		s.Nodes[1].Disks[0].Fail()
		s.paste(s.advice(admin.FaultDisk), "dfs disk forget")
		s.pasteNewDisk(s.advice(admin.WarnPoolFull), s.Nodes[2], adviceDiskBytes/2)
	})
	s.fillTo(88)
	s.costs(s.PoolStatus().UsedBytes, func() {
		s.pasteNewDisk(s.advice(admin.WarnPoolFilling), s.Nodes[2], adviceDiskBytes)
	})
	if p := s.PoolStatus(); p.AvailableBytes < p.UsedBytes/2 {
		s.t.Errorf("the new disk has not helped: %+v", p)
	}
}

func (s *site) followAdviceOnLoss() {
	s.mount.Sync()
	s.Nodes[0].Disks[0].Fail()
	s.Nodes[2].Kill()
	expect.Match(s.t, "^bring back.*erase none", s.advice(admin.FaultUnreachable).Next)
	s.Nodes[2].Start()
	s.WaitPool("the data to return", func(p report.Pool) bool { return p.Safety.UnreachableBytes == 0 })

	for _, n := range s.PoolStatus().Nodes {
		for _, d := range n.Disks {
			s.Run("disk", "forget", "--accept-loss", d.ID)
		}
	}
	out, _ := s.tryPaste(s.advice(admin.FaultLost), "dfs pool status --lost") // exits with 1
	for name := range s.want {
		expect.Match(s.t, `"/`+name+`"`, out)
		s.remove(name)
	}
	s.mount.Sync()
	s.Run("status", "--wait-healthy", "--wait", time.Minute.String())
}
