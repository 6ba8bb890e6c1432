package poolleader_test

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

func TestUnequalDisksFillAndEmpty(t *testing.T) {
	tier.Slow(t)
	run(t, []int{30, 20, 10}, func(s *site, _ map[string]*simdisk.Disk) {
		predicted := s.idle().AvailableBytes
		if err := s.write("film", 48*mib); !errors.Is(err, errors.KindNoSpace) {
			s.t.Fatalf("got %v, want a full pool", err)
		}
		p := s.await("a full pool", func(p report.Pool) bool { return p.AvailableBytes == 0 })
		if p.UsedBytes < 27*mib || p.UsedBytes < predicted*9/10 || p.UsedBytes > predicted*11/10 {
			s.t.Errorf("the pool took %d bytes of 30 MiB, and predicted %d", p.UsedBytes, predicted)
		}
		if _, err := s.admin().Drain(s.t.Context(),
			&poolpb.DrainRequest{Disks: s.ids(p, "c")}); !errors.Is(err, errors.KindNoSpace) {
			s.t.Errorf("a drain without room: %v", err)
		}
		s.verify()
		s.remove("film")
		if p = s.idle(); p.UsedBytes > 0 || diskOf(p, "a").UsedBytes > mib/4 {
			s.t.Errorf("idle after the removal: %+v", p)
		}
	})
}

func TestADeadNodeHealsAndADiskDrains(t *testing.T) {
	tier.Slow(t)
	run(t, []int{60, 60, 60, 60}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("film", 10*mib))
		before := s.idle()
		s.stop("a")
		if p := s.awaitDisk("a", report.Offline); p.Idle || before.UsedBytes != 10*mib || before.Safety.Survives != 1 {
			s.t.Errorf("%+v became %+v", before, p)
		}
		s.await("the wait", func(p report.Pool) bool { return p.Work.HealStartsInSeconds > 0 && p.Safety.Survives == 0 })
		if p := s.idle(); p.Safety != before.Safety || diskOf(p, "a").Segments > 0 {
			s.t.Errorf("after healing: %+v", p)
		}
		s.start("a", disks["a"])
		s.awaitDisk("a", report.OK)
		_, err := s.admin().Drain(s.t.Context(), &poolpb.DrainRequest{Disks: s.ids(before, "b", "c")})
		s.must(err)
		if d := diskOf(s.idle(), "b"); d.State != report.Drained || d.UsedBytes > mib/4 {
			s.t.Errorf("after the drain: %+v", d)
		}
		_, err = s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Disks: s.ids(before, "b", "c")})
		s.must(err)
		s.stop("d")
		s.verify()
		if p := s.awaitDisk("d", report.Offline); len(p.Nodes) != 2 {
			s.t.Errorf("forgotten disks remain: %+v", p)
		}
	})
}

func TestADiskIsClonedMovedAndRolledBack(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("old", 3*mib))
		s.idle()
		clone, err := disks["a"].Clone(rand.New(rand.NewPCG(2, 2)))
		s.must(err)
		clone.SetRoom(27 * mib / 4096)
		s.stop("c")
		s.start("c", clone)
		s.awaitDisk("c", report.Refused)
		s.remove("old")
		s.must(s.write("new", 2*mib))
		s.idle()
		s.stop("a")
		s.awaitDisk("a", report.Offline)
		s.await("the leader to stop waiting for a", func(p report.Pool) bool { return !p.Settling })
		s.add("c")
		s.awaitDisk("c", report.OK)
		if p := s.idle(); diskOf(p, "c").UsedBytes/mib != 2 || p.Safety.Survives != 1 {
			s.t.Errorf("the stale clone has not caught up: %+v", p)
		}
		s.stop("b")
		s.verify()
	})
}

func TestTheLastCopyIsForgottenOnlyOnRequest(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", mib))
		request := &poolpb.ForgetRequest{Disks: s.ids(s.idle(), "a", "b")}
		s.stop("a", "b")
		s.await("unreachable data", func(p report.Pool) bool { return p.Safety.UnreachableBytes == mib && !p.Writable })
		if _, err := s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Node: "a"}); !errors.Is(err, errors.KindBusy) {
			s.t.Errorf("got %v, want a refusal", err)
		}
		request.AcceptLoss = true
		_, err := s.admin().Forget(s.t.Context(), request)
		s.must(err)
		s.await("lost data", func(p report.Pool) bool { return p.Safety.LostBytes == mib })
		s.remove("film")
		if p := s.idle(); p.Safety.LostBytes > 0 || p.Segments > 0 {
			s.t.Errorf("after the removal: %+v", p)
		}
	})
}

func TestForgettingACloneLeavesTheOriginal(t *testing.T) {
	run(t, []int{30, 30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		clone, err := disks["a"].Clone(rand.New(rand.NewPCG(2, 2)))
		s.must(err)
		s.stop("d")
		s.start("d", clone)
		request := &poolpb.ForgetRequest{Disks: s.ids(s.awaitDisk("d", report.Refused), "d")}
		_, err = s.admin().Forget(s.t.Context(), request)
		s.must(err)
		time.Sleep(10 * time.Second)
		if p := s.idle(); diskOf(p, "a").State != report.OK || len(p.Nodes) != 3 {
			s.t.Errorf("%+v", p)
		}
	})
}

func TestASnapshotHoldsSlotsUnderANewLeader(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", 2*mib))
		s.idle()
		replica := func() *raftstore.Node { return s.nodes[s.leader()].Replica() }
		created, err := replica().Propose(s.t.Context(), blockstore.CreateSnapshotCommand("before", time.Now()))
		s.must(cmp.Or(err, created.Err))
		s.remove("film")
		for range 2 {
			if p := s.idle(); p.SnapshotBytes != 2*mib || diskOf(p, "a").UsedBytes < 2*mib {
				s.t.Errorf("with the snapshot: %+v", p)
			}
			next := blockstore.NodeID("a")
			if s.leader() == "a" {
				next = "b"
			}
			s.must(replica().TransferLeadership(s.t.Context(), next))
		}
		s.idle()
		removed, err := replica().Propose(s.t.Context(), blockstore.DeleteSnapshotCommand(blockstore.View(created.Index)))
		s.must(cmp.Or(err, removed.Err))
		if p := s.idle(); p.UsedBytes > 0 || diskOf(p, "a").UsedBytes > mib/4 {
			s.t.Errorf("without the snapshot: %+v", p)
		}
	})
}

func TestUnlistedCopiesBringLostDataBack(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("film", 2*mib))
		_, err := s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Disks: s.ids(s.idle(), "a", "b"), AcceptLoss: true})
		s.must(err)
		time.Sleep(10 * time.Second) // the nodes release the disks
		s.await("lost data", func(p report.Pool) bool { return p.Safety.LostBytes == 2*mib })
		s.stop("c", "d")
		s.start("c", disks["a"])
		s.start("d", newDisk(30*mib))
		if p := s.idle(); p.Safety != (report.Safety{Survives: 1}) {
			s.t.Errorf("%+v", p)
		}
		s.stop("c")
		s.verify()
	})
}
