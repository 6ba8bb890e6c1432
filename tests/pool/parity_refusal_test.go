package pool

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestBadParityInput(t *testing.T) {
	tier.Long(t)
	const diskBytes = 24 * mib
	s := newSite(t, testcluster.Options{NodeFlags: []string{"--capacity", "8M"}, NoPool: true})
	for _, command := range []string{"enable", "set"} {
		s.Refuses(t, "--copies and --parity", "pool", command, "--parity", "1", "--copies", "2")
		s.Refuses(t, "--parity 0: give 1 or 2", "pool", command, "--parity", "0")
		s.Refuses(t, "--parity 3: give 1 or 2", "pool", command, "--parity", "3")
	}
	s.Refuses(t, "dfs pool enable", "pool", "set", "--parity", "1")
	s.Refuses(t, "parity 1 needs 2 nodes.*dfs disk add", "pool", "enable", "--parity", "1")
	s.Nodes[0].AddDisk(s.NewDisk(diskBytes))
	s.Nodes[1].AddDisk(s.NewDisk(diskBytes))
	s.Refuses(t, "parity 2 needs 3 nodes.*has 2.*--parity 1", "pool", "enable", "--parity", "2")
	s.Says(t, "nothing was changed.*2 copies", "pool", "enable", "--parity", "1", "--dry-run")
	s.Says(t, "not enabled", "pool", "status")
	s.Run("pool", "enable", "--copies", "2")
	s.Refuses(t, "parity 2 needs 3 nodes", "pool", "set", "--parity", "2", "--dry-run")
	s.Refuses(t, "dfs pool set --parity 1", "pool", "enable", "--parity", "1")
	s.Refuses(t, "nothing to set", "pool", "set", "--dry-run")
	s.Nodes[2].AddDisk(s.NewDisk(diskBytes))

	s.writeFilms(3)
	s.checkDryRun()
	free := s.crowdDisks()
	s.Refuses(t, "too full to convert.*remove some files", "pool", "set", "--parity", "1")
	free()
	s.Says(t, "converting", "pool", "set", "--parity", "1")
	s.waitLayout(layout{data: 2, spare: 1})
	s.Says(t, "in effect", "pool", "set", "--parity", "1")

	s.fillUp()
	s.Refuses(t, "with 2 copies the disks have room for.*dfs disk add", "pool", "set", "--copies", "2")
	s.Refuses(t, "with parity 2 the disks have room for.*dfs disk add", "pool", "set", "--parity", "2")
	s.Refuses(t, "no room.*dfs disk add", "disk", "drain", s.id(s.Nodes[0].Disks[0]))
	if p := s.PoolStatus(); p.Parity != 1 || p.UsedBytes < 3*diskBytes*6/10 {
		t.Errorf("after the refusals, the pool should be full and have parity 1: %+v", p)
	}
	s.verify("after all refusals")
	s.Check()
}

// crowdDisks lets other files take all room on the members' disks, until free is called.
func (s *site) crowdDisks() (free func()) {
	s.t.Helper()
	for _, n := range s.Nodes {
		n.Kill() // or the pool would move data to the disks that still have room
	}
	for _, n := range s.Nodes {
		smalldisk.Fill(s.t, n.Disks[0].Dir)
		n.Start()
	}
	for _, n := range s.Nodes {
		s.WaitDiskState(n.Disks[0], report.Full)
	}
	return func() {
		for _, n := range s.Nodes {
			must(s.t, os.Remove(filepath.Join(n.Disks[0].Dir, "fill")))
		}
		for _, n := range s.Nodes {
			s.WaitDiskState(n.Disks[0], report.OK)
		}
	}
}

// fillUp writes files until ENOSPC.
func (s *site) fillUp() {
	s.t.Helper()
	source := filepath.Join(s.t.TempDir(), "clip")
	sum := harness.WriteRandom(s.t, source, "clip", 1, mib)
	for {
		name := fmt.Sprint("clip ", len(s.want))
		err := harness.CopyFile(source, s.mount.Path(name))
		if errors.Is(err, syscall.ENOSPC) {
			must(s.t, os.RemoveAll(s.mount.Path(name)))
			s.WaitPool("a full pool", func(p report.Pool) bool { return p.AvailableBytes < 2*mib })
			return
		}
		must(s.t, err)
		s.want[name] = sum
	}
}

// checkDryRun needs a pool that has never had parity.
func (s *site) checkDryRun() {
	s.t.Helper()
	s.Says(s.t, `nothing was changed; the pool's size would be 4\d\.\d MiB.*would be converted`,
		"pool", "set", "--parity", "1", "--heal-after", "1d", "--dry-run")
	p := s.PoolStatus()
	if p.Work.ConvertBytes > 0 || p.Parity != 0 || p.HealAfterSeconds != 600 || s.parityIsActive() {
		s.t.Errorf("a dry run has changed the pool: %+v", p)
	}
}
