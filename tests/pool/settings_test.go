package pool

import (
	"testing"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestUndoneDrainMoreCopiesAndForcedRemoval(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Plain: true, NoPool: true})
	a, _ := s.twoBoxes(s.NewDisk(128 * mib))
	n := s.AddStorage("s1")
	n.Disks = []*harness.Disk{s.NewDisk(128 * mib)}
	s.Run("disk", "add", "--allow-tmpfs", n.Address, n.Disks[0].Dir)
	s.Run("disk", "drain", s.id(a.Disks[0]))
	s.WaitDiskState(a.Disks[0], report.Drained)
	s.Says(t, "takes data again", "disk", "drain", "--undo", s.id(a.Disks[0]))
	s.Run("pool", "set", "--copies", "3")
	s.WaitHealed()
	s.kill(n)
	s.Refuses(t, "--force", "node", "remove", n.ID)
	s.Says(t, "removed from the pool", "node", "remove", "--force", n.ID)
	s.Nodes[1].Kill()
	s.verify("from the disk that was drained")
}
