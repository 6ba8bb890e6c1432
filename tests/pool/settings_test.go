package pool

import (
	"testing"

	"dfs/internal/pool/report"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

func TestUndoneDrainMoreCopiesAndForcedRemoval(t *testing.T) {
	tier.Long(t)
	s := newSite(t, harness.Options{})
	a, _ := s.twoBoxes(s.NewDisk(128 * mib))
	n := s.AddStorage("s1")
	n.Disks = []*harness.Disk{s.NewDisk(128 * mib)}
	s.Run("disk", "add", n.Address, n.Disks[0].Dir)
	s.Run("disk", "drain", s.id(a.Disks[0]))
	s.waitState(a.Disks[0], report.Drained)
	s.says("takes data again", "disk", "drain", "--undo", s.id(a.Disks[0]))
	s.Run("pool", "set", "--copies", "3")
	s.waitHealed()
	s.kill(n)
	s.refuses("--force", "node", "remove", n.ID)
	s.says("removed from the pool", "node", "remove", "--force", n.ID)
	s.Nodes[1].Kill()
	s.verify("from the disk that was drained")
}
