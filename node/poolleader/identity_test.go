package poolleader_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/tests/support/simdisk"
)

// add runs dfs disk add for a node's disk.
func (s *site) add(node string) {
	s.t.Helper()
	conn, err := s.client.Conn(node + ":1")
	s.must(err)
	_, err = poolpb.NewDisksClient(conn).Add(s.t.Context(), &poolpb.AddDiskRequest{Path: "/disk"})
	s.must(err)
}

// startOldClone writes a file that only a's disk then has, stops a, and starts c with an older clone of that disk.
func (s *site) startOldClone(original *simdisk.Disk) {
	clone, err := original.Clone(rand.New(rand.NewPCG(2, 2)))
	s.must(err)
	s.must(s.write("film", mib))
	s.idle()
	s.stop("c")
	s.start("c", clone)
	s.stop("a", "b")
	time.Sleep(30 * time.Second)
}

func TestOnlyTheOperatorMovesADisksIdentity(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.startOldClone(disks["a"])
		if d := diskOf(s.awaitDisk("c", report.Refused), "c"); !strings.HasSuffix(d.Problem, "dfs disk add /disk") {
			s.t.Error(d.Problem)
		}
		s.start("a", disks["a"])
		s.awaitDisk("a", report.OK)
		s.verify()
	})
}

func TestTheOriginalTakesItsIdentityBack(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.startOldClone(disks["a"])
		s.add("c")
		s.start("a", disks["a"])
		advice := diskOf(s.awaitDisk("a", report.Refused), "a").Problem
		if strings.Contains(advice, "empty") || !strings.Contains(advice, "stop node c") {
			s.t.Error(advice)
		}
		s.stop("c")
		s.awaitDisk("c", report.Offline)
		s.add("a")
		s.await("the data", func(p report.Pool) bool { return p.Safety.LostBytes+p.Safety.UnreachableBytes == 0 })
		s.verify()
	})
}
