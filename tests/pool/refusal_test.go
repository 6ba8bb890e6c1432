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

func TestBadPoolInput(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{NodeFlags: smallStore, NoPool: true})
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.Refuses(t, "dfs disk add", "pool", "enable")
	s.Refuses(t, "dfs pool enable", "pool", "set", "--copies", "2")
	a.AddDisk(s.NewDisk(64 * mib))
	b.AddDisk(s.NewDisk(64 * mib))
	s.Refuses(t, "3 copies", "pool", "enable")
	s.Refuses(t, "2 or more", "pool", "enable", "--copies", "1")
	s.Refuses(t, "whole seconds", "pool", "enable", "--heal-after", "0")
	s.Says(t, "enabled", "pool", "enable", "--copies", "2")
	s.Refuses(t, "3 copies", "pool", "set", "--copies", "3")
	s.Refuses(t, "nothing to set", "pool", "set")
	s.Refuses(t, "--standby is empty", "pool", "set", "--standby", "")
	s.Refuses(t, "no pool disk.*dfs disk ls", "pool", "set", "--standby", s.Dir)
	s.Refuses(t, "nothing to narrow", "pool", "narrow")
	s.Refuses(t, "whole seconds", "pool", "narrow", "--in", "-5m")
	s.Refuses(t, "at most 365 days", "pool", "narrow", "--in", "400d")
	s.writePooled("film", 4*mib)

	s.tryBadDisks(a, c)
	s.Refuses(t, "name one of a, b, c with --node", "disk", "add", s.Dir)
	s.Refuses(t, "no disk.*dfs disk ls", "disk", "forget", a.Disks[0].Dir)
	s.Refuses(t, "dfs disk add", "disk", "drain", s.id(a.Disks[0]))
	s.Refuses(t, "holds pool data", "node", "remove", "--force", a.ID)
	s.Says(t, "healthy", "status", "--wait-healthy")
	s.fillAndGrow(c)
	s.verify("after all refusals")
	s.Check()
}

func (s *site) tryBadDisks(owner, other *harness.Node) {
	s.refusesDisk("empty", other, "")
	s.refusesDisk("does not exist", other, filepath.Join(s.Dir, "absent"))
	s.refusesDisk("already", owner, owner.Disks[0].Dir)
	s.refusesDisk("uses it already", other, owner.Disks[0].Dir)
	must(s.t, os.Mkdir(s.mount.Path("inside"), 0o700))
	s.refusesDisk("inside dfs", other, s.mount.Path("inside"))

	readOnly := s.NewDisk(64 * mib).Dir
	must(s.t, syscall.Mount("", readOnly, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	s.refusesDisk("read-only", other, readOnly)

	full := s.NewDisk(mib).Dir
	must(s.t, os.Mkdir(filepath.Join(full, "pool"), 0o700))
	smalldisk.Fill(s.t, full)
	s.refusesDisk("other files|not empty", other, s.Dir)
	s.refusesDisk("is full", other, filepath.Join(full, "pool"))

	clone := s.NewDisk(0).Dir
	must(s.t, os.CopyFS(clone, os.DirFS(owner.Disks[0].Dir)))
	s.refusesDisk("clone of", owner, clone)
	s.refusesDisk("clone of", other, clone)

	strangers := harness.Start(s.t, harness.Options{Nodes: 1})
	foreign := strangers.NewDisk(64 * mib)
	strangers.Nodes[0].AddDisk(foreign)
	if out, err := strangers.Try("pool", "enable", "--copies", "2"); err == nil {
		s.t.Errorf("a cluster of one node has enabled the pool: %s", out)
	}
	strangers.Nodes[0].Kill()
	before := harness.Hashes(s.t, foreign.Dir)
	s.refusesDisk("another cluster", other, foreign.Dir)
	harness.SameTree(s.t, "the other cluster's disk", before, harness.Hashes(s.t, foreign.Dir))
}

// fillAndGrow checks that reading, rm and dfs disk add work on a full pool.
func (s *site) fillAndGrow(spare *harness.Node) {
	content, err := os.ReadFile(s.mount.Path("film"))
	name := ""
	for i := 0; err == nil && i < 100; i++ {
		name = fmt.Sprint("copy ", i)
		err, s.want[name] = os.WriteFile(s.mount.Path(name), content, 0o600), s.want["film"]
	}
	if !errors.Is(err, syscall.ENOSPC) || len(s.want)*len(content) < storeBytes+16*mib {
		s.t.Fatalf("after %d files: %v\n%s", len(s.want), err, s.Run("pool", "status"))
	}
	s.Says(s.t, "pool is full", "pool", "status")
	s.remove(name)
	s.write("small", 100)
	s.verify("on a full pool")
	s.remove("copy 0")
	spare.AddDisk(s.NewDisk(128 * mib))
	s.Nodes[0].AddDisk(s.NewDisk(128 * mib))
	s.WaitPool("room", func(p report.Pool) bool { return p.Writable })
	s.write("after growing", 24*mib)
}
