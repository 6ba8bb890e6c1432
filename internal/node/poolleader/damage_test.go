package poolleader_test

import (
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/node/poolleader"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/report"
	"dfs/internal/pool/slot"
	"dfs/internal/testing/simdisk"
	"dfs/internal/wire/poolpb"
)

func (s *site) rot(d *simdisk.Disk, name string, block int) {
	if n := d.RotBlock(content(name, s.sizes[name])[block*slot.BlockSize:][:slot.BlockSize]); n != 1 {
		s.t.Fatalf("the disk has block %d of %s %d times", block, name, n)
	}
}

func TestTwoDamagedCopiesRepairEachOther(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("film", mib))
		s.idle()
		s.rot(disks["a"], "film", 1)
		s.rot(disks["b"], "film", 2)
		s.verify()
		time.Sleep(10 * time.Second)
		if p := s.idle(); p.Safety != (report.Safety{Survives: 1}) {
			s.t.Errorf("%+v", p)
		}
		s.stop("a")
		s.verify()
	})
}

func TestADrainWaitsForADamagedSlot(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("film", mib))
		request := &poolpb.DrainRequest{Disks: s.ids(s.idle(), "a")}
		s.rot(disks["a"], "film", 1)
		s.rot(disks["b"], "film", 1)
		s.stop("c")
		s.start("c", newDisk(30*mib))
		s.awaitDisk("c", report.OK)
		_, err := s.admin().Drain(s.t.Context(), request)
		s.must(err)
		s.await("a blocked drain", func(p report.Pool) bool { return p.Work.Blocked != "" })
		s.remove("film")
		s.awaitDisk("a", report.Drained)
	})
}

func TestTheCollectorFindsEachMap(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", mib))
		s.must(s.write("song", mib))
		s.idle()
		views, maps := poolleader.ViewsOf(s.nodes[s.leader()].Replica()), 0
		s.must(views.EachPage(s.t.Context(), blockstore.Live, 1, func(at filemap.PageAddr) error {
			page, err := views.Page(s.t.Context(), blockstore.Live, at, 1)
			s.must(err)
			p, err := filemap.Get(page, at.Owner(0))
			if p.Mask == slot.Full {
				maps++
			}
			return err
		}))
		if maps != 2 {
			s.t.Errorf("found %d maps, want 2", maps)
		}
	})
}
