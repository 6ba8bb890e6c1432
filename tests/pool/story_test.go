package pool

import (
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const storeBytes = 48 * mib

var smallStore = []string{"--capacity", fmt.Sprint(storeBytes)}

// TestPoolStory follows one cluster from before its pool to a restore of its backup.
func TestPoolStory(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NodeFlags: smallStore, NoPool: true})
	s.write("old film", 6*mib+123)
	s.write("old note", 2000)
	s.write("only in the snapshot", mib)
	s.Run("snapshot", "create", "before")
	snapshot := maps.Clone(s.want)
	s.remove("only in the snapshot")
	s.addPool()

	for i := range 6 {
		s.write(fmt.Sprint("film ", i), storeBytes/2)
	}
	first := s.AddStorage("s1", s.NewDisk(192*mib))
	s.AddStorage("s2", s.NewDisk(128*mib), s.NewDisk(96*mib))
	s.WaitIdle()
	s.Says(t, "survives the loss of 1 more.*idle", "pool", "status")
	if p := s.PoolStatus(); p.UsedBytes < 3*storeBytes+6*mib || first.Disks[0].In(p).Segments == 0 {
		t.Errorf("the files have not moved to the pool, or not to the new node: %+v", p)
	}

	dead := s.WaitLeader()
	s.kill(dead)
	s.Forget(dead)
	dead.Disks[0].Lose()
	s.write("while healing", 3*mib)
	s.WaitHealed()
	s.Says(t, "removed", "node", "remove", "--force", dead.ID)

	drained := s.Nodes[0].Disks[0]
	s.Says(t, "draining", "disk", "drain", s.id(drained)[:8])
	s.WaitIdle()
	s.Says(t, "drained", "disk", "ls")
	s.Says(t, "forgotten", "disk", "forget", s.Nodes[0].ID+":"+drained.Dir)
	drained.Lose()
	s.verify("without two of the first three disks")
	harness.SameTree(t, "the snapshot", snapshot, harness.Hashes(t, s.mount.Path(".dfs", "snapshots", "before")))
	s.Check()

	backup := filepath.Join(s.Dir, "backup")
	s.Run("backup", backup)
	s.Cluster = testcluster.Start(t, testcluster.Options{NodeFlags: smallStore, Copies: 2})
	s.Run("restore", backup)
	s.verify("after the restore")
	s.Check()
	s.CheckNoErrorLogged()
}

// addPool gives each node a disk, and waits until the old film has moved there.
func (s *site) addPool() {
	s.Refuses(s.t, "copies need", "pool", "enable", "--copies", "2")
	for i, n := range s.Nodes {
		n.AddDisk(s.NewDisk(int64(128+32*i) * mib))
	}
	s.Says(s.t, "not enabled", "pool", "status")
	s.Says(s.t, "enabled.*snapshot", "pool", "enable", "--copies", "2", "--heal-after", "5s")
	s.WaitPool("the old film to move", func(p report.Pool) bool { return p.UsedBytes >= 6*mib })
}
