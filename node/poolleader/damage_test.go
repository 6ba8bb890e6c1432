package poolleader_test

import (
	"cmp"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fs"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader"
	"dfs/pool/filemap"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/tests/support/simdisk"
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

// punch frees the first two blocks of a file, which are its first row with two data shards.
func (s *site) punch(name string) {
	ctx := s.t.Context()
	entry, err := s.files.Lookup(ctx, nil, fs.RootIno, name)
	s.must(err)
	h, _, err := s.files.Open(ctx, nil, entry.Attr.Ino, syscall.O_RDWR)
	s.must(err)
	s.must(s.files.Allocate(ctx, nil, h, 0, 2*slot.BlockSize, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE))
	s.must(s.files.Release(ctx, h))
	s.must(s.files.SyncAll(ctx))
	s.punched = 2 * slot.BlockSize
}

// loseFirstRow rots a file's first block, and replaces the disk of another node. It returns the node with the rot.
func (s *site) loseFirstRow(name string, disks map[string]*simdisk.Disk) (rotten string) {
	nodes := slices.Sorted(maps.Keys(disks))
	i := slices.IndexFunc(nodes, func(node string) bool {
		return disks[node].RotBlock(content(name, slot.BlockSize)) == 1
	})
	replaced := nodes[(i+1)%len(nodes)]
	disks[replaced].RotBlock(content(name, slot.BlockSize)) // a forgotten copy serves repairs until its node hears of that
	request := &poolpb.ForgetRequest{Disks: s.ids(s.idle(), replaced), AcceptLoss: true}
	s.stop("e")
	s.start("e", newDisk(30*mib))
	s.awaitDisk("e", report.OK)
	_, err := s.admin().Forget(s.t.Context(), request)
	s.must(err)
	return nodes[i]
}

func TestARottenUnusedRowCostsNoRedundancy(t *testing.T) {
	for layout, diskMiB := range map[string][]int{"2 copies": {30, 30}, "2 data + 1 parity": {30, 30, 30}} {
		t.Run(layout, func(t *testing.T) {
			run(t, diskMiB, func(s *site, disks map[string]*simdisk.Disk) {
				if len(disks) > 2 {
					_, err := s.arrange(&poolpb.ArrangeRequest{Parity: 1})
					s.must(err)
				}
				s.must(s.write("film", mib))
				s.idle()
				s.punch("film")
				replica := func() *raftstore.Node { return s.nodes[s.leader()].Replica() }
				created, err := replica().Propose(s.t.Context(), blockstore.CreateSnapshotCommand("daily", time.Now()))
				s.must(cmp.Or(err, created.Err))
				rotten := s.loseFirstRow("film", disks)

				p := s.await("the rewrite", func(p report.Pool) bool { return p.SnapshotBytes > 0 })
				want := report.Safety{DegradedSegments: 1, DamagedBytes: slot.PieceBytes}
				if p.Safety != want || p.Work.BlockingSnapshot != "daily" {
					t.Errorf("with the snapshot: %+v", p)
				}
				removed, err := replica().Propose(s.t.Context(), blockstore.DeleteSnapshotCommand(blockstore.View(created.Index)))
				s.must(cmp.Or(err, removed.Err))
				if p := s.idle(); p.Safety != (report.Safety{Survives: 1}) {
					t.Errorf("without the snapshot: %+v", p)
				}
				s.stop(rotten)
				s.verify()
			})
		})
	}
}
