package pool

import (
	"bytes"
	"os"
	"regexp"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// churn replaces a pooled file up to 200 times, until stop is called.
func (s *site) churn() (stop func()) {
	return s.repeat(200*time.Millisecond, func(number int) error {
		if number >= 200 {
			return nil
		}
		return os.WriteFile(s.mount.Path("busy"), bytes.Repeat([]byte{1}, 2*mib), 0o600)
	})
}

func TestFsckWithThePool(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NoPool: true})
	a, b := s.twoBoxes(s.NewDisk(128 * mib))
	before, err := os.ReadFile(s.mount.Path("film"))
	must(t, err)
	s.WaitIdle()

	rotten := a.Disks[0].Rot()
	b.Disks[0].Rot()      // the same blocks
	_, _ = s.Try("scrub") // it cannot repair them
	s.WaitPool("the loss", func(p report.Pool) bool { return p.Safety.LostBytes > 0 })
	s.Refuses(t, `lost data: inode \d+ \(/film\)`, "fsck")
	out := s.Run("fsck", "--repair", "--accept-loss", "/film")
	expect.Match(t, `/film.*4096 lost bytes.* 0 problems`, out)
	after, err := os.ReadFile(s.mount.Path("film"))
	must(t, err)
	holes := 0
	for at := 0; at < len(after); at += slot.BlockSize {
		if bytes.Equal(after[at:][:slot.BlockSize], make([]byte, slot.BlockSize)) {
			clear(before[at:][:slot.BlockSize])
			holes++
		}
	}
	if holes != rotten || !bytes.Equal(before, after) {
		t.Errorf("%d holes for %d rotten blocks; the rest is equal: %v", holes, rotten, bytes.Equal(before, after))
	}
	s.Run("snapshot", "rm", regexp.MustCompile(`auto-before-repair-\S+`).FindString(out))
	s.WaitPool("the damaged slots to be freed", func(p report.Pool) bool { return p.Safety.LostBytes == 0 })
	s.WaitHealed()

	stop := s.churn()
	for range 6 {
		s.Says(t, " 0 problems", "fsck")
	}
	stop()
}

func TestFsckGivesUpNoDataThatARefusedCloneMayHave(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Plain: true, Nodes: 2, NoPool: true})
	a, b := s.AddStorage("first", s.NewDisk(128*mib)), s.Nodes[0]
	b.AddDisk(s.NewDisk(128 * mib))
	s.Run("pool", "enable", "--copies", "2")
	s.writePooled("film", 2*mib)
	s.WaitIdle()
	s.kill(a)
	clone := s.NewDisk(128 * mib)
	must(t, os.CopyFS(clone.Dir, os.DirFS(a.Disks[0].Dir)))
	s.AddStorage("second", clone)
	if d := clone.In(s.PoolStatus()); d.State != report.Refused {
		t.Fatalf("the clone has taken the place of a silent disk: %+v", d)
	}
	a.Start()
	s.WaitDiskState(a.Disks[0], report.OK)
	s.WaitIdle()

	a.Disks[0].Rot()
	b.Disks[0].Rot()      // the same blocks
	_, _ = s.Try("scrub") // it cannot repair them
	s.WaitPool("the loss", func(p report.Pool) bool { return p.Safety.LostBytes > 0 })
	s.Refuses(t, "is refused.*dfs disk forget -c "+s.Addresses()+" "+s.id(clone), "fsck", "--repair", "--accept-loss", "/")
	s.Run("disk", "forget", s.id(clone))
	s.WaitPool("the clone to go", func(p report.Pool) bool { return clone.In(p).ID == "" })
	s.Says(t, "/film.*lost bytes", "fsck", "--repair", "--accept-loss", "/")
}

func TestFsckResumesARecoveredPool(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NoPool: true})
	a, b := s.twoBoxes(s.NewDisk(128 * mib))
	s.mount.Unmount()
	s.WaitApplied()
	for _, n := range s.Nodes {
		n.Kill()
	}
	s.Run("node", "recover", "--config", a.Config, "--yes")
	s.Nodes = []*harness.Node{a}
	a.Start()
	s.WaitDiskState(a.Disks[0], report.OK)
	s.Says(t, "not checked: pool disk.* 0 problems", "fsck")
	if !s.PoolStatus().Safety.Recovered {
		t.Fatal("an incomplete check has resumed the pool")
	}
	s.Run("disk", "forget", s.id(b.Disks[0]))
	s.Says(t, "frees space again", "fsck")
	s.WaitPool("the pool to resume", func(p report.Pool) bool { return !p.Safety.Recovered })
}
