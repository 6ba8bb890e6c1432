package poolleader_test

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/tests/support/badmemory"
	"dfs/tests/support/simdisk"
)

// The disks are so full that they erase without a wait.
func TestAFlippedBitInTheLeadersTableErasesNothing(t *testing.T) {
	run(t, []int{5, 5}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", 2*mib))
		s.idle()
		bad := s.nodes[s.leader()].Replica()
		var applied uint64
		bad.View(func(_ *blockstore.State, index uint64) { applied = index })
		badmemory.Damage(bad, func(state *blockstore.State) {
			tab := state.Pool()
			flipped := *tab.Segments[0]
			flipped.Free = flipped.Free.Union(slot.SetOf(0))
			flipped.Changed = applied + 1 // the nodes hear of it, as they would with the segment's next change
			tab.Segments[0] = &flipped
			for _, c := range flipped.Copies {
				tab.DiskChanged[c.Disk] = flipped.Changed
			}
		})
		time.Sleep(5 * time.Second)
		if p := s.awaitDisk("a", report.OK); diskOf(p, "a").EraseProblem == "" {
			s.t.Errorf("the status is silent: %+v", p)
		}
		next := blockstore.NodeID("a")
		if s.leader() == "a" {
			next = "b"
		}
		s.must(bad.TransferLeadership(s.t.Context(), next))
		s.await("the end of the problem", func(p report.Pool) bool {
			return !p.Settling && diskOf(p, "a").EraseProblem+diskOf(p, "b").EraseProblem == ""
		})
		s.verify()
	})
}

func TestTheFollowersOutvoteACollectorThatMissesAPointer(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.must(s.write("film", slot.PieceBytes))
		s.idle()
		entry, err := s.files.Lookup(s.t.Context(), nil, fs.RootIno, "film")
		s.must(err)
		var blamed string
		leader := poolleader.Options{Replica: s.nodes[s.leader()].Replica(), Peers: s.client,
			Log: slog.New(slog.DiscardHandler), Failed: func(f selfcheck.Failure) { blamed = f.Machine }}
		used := slot.Info{Segment: 1, Ino: uint64(entry.Attr.Ino)}
		if confirmed := poolleader.Confirm(s.t.Context(), leader, used, 0); confirmed || blamed != s.leader() {
			s.t.Errorf("confirmed: %v, blamed: %q", confirmed, blamed)
		}
	})
}

func TestAFollowersErrorConfirmsNothing(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		listener, withoutServices := bufconn.Listen(1<<16), grpc.NewServer(cluster.ServerOptions(nil)...)
		go func() { _ = withoutServices.Serve(listener) }()
		defer withoutServices.Stop()
		dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
		failing, err := cluster.Dial([]string{"a:1"}, cluster.Options{Dialer: dial})
		s.must(err)
		defer failing.Close()

		s.must(s.write("film", slot.PieceBytes))
		s.idle()
		unused := slot.Info{Segment: 1, Ino: 1 << 20}
		for peers, want := range map[*cluster.Cluster]bool{s.client: true, failing: false} {
			leader := poolleader.Options{Replica: s.nodes[s.leader()].Replica(), Peers: peers}
			if confirmed := poolleader.Confirm(s.t.Context(), leader, unused, 0); confirmed != want {
				s.t.Errorf("confirmed: %v, want %v", confirmed, want)
			}
		}
	})
}

// restartAll calls between while no node and no file server runs.
func (s *site) restartAll(disks map[string]*simdisk.Disk, between func()) {
	ids := slices.Sorted(maps.Keys(s.nodes))
	s.must(s.files.Close(s.t.Context()))
	s.stop(ids...)
	between()
	for _, id := range ids {
		s.start(id, disks[id])
	}
	s.files = s.mount()
}

func TestTheOldVersionSurvivesStoresThatLoseTheirLastSeconds(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("letter", mib))
		s.idle()
		var old image
		s.restartAll(disks, func() { old = s.takeImage() })
		s.must(s.write("new", mib))
		s.must(s.files.Rename(s.t.Context(), nil, fs.RootIno, "new", fs.RootIno, "letter", 0))
		delete(s.sizes, "new")
		s.await("the old version to be freed", func(p report.Pool) bool { return p.Idle && p.UsedBytes == mib })
		s.restartAll(disks, func() { s.putBack(old) })
		s.verify()
	})
}

func TestDeletedDataIsRoomAtOnceAndADrainErasesIt(t *testing.T) {
	run(t, []int{12, 12, 12}, func(s *site, disks map[string]*simdisk.Disk) {
		empty := s.idle().AvailableBytes
		s.must(s.write("old", 6*mib))
		s.idle()
		s.remove("old")
		p := s.idle()
		holder := "a"
		if diskOf(p, holder).ErasableBytes == 0 {
			holder = "b"
		}
		if p.AvailableBytes < empty-mib/2 || diskOf(p, holder).ErasableBytes == 0 {
			s.t.Errorf("%d bytes were available, and after the removal: %+v", empty, p)
		}
		_, err := s.admin().Drain(s.t.Context(), &poolpb.DrainRequest{Disks: s.ids(p, holder)})
		s.must(err)
		s.awaitDisk(holder, report.Drained)
		for piece := range slices.Chunk(content("old", 6*mib), slot.PieceBytes) {
			if disks[holder].CountBlock(piece[:slot.BlockSize]) > 0 {
				s.t.Fatal("the drained disk keeps deleted data")
			}
		}
		s.must(s.write("new", 10*mib))
		s.await("the new file", func(p report.Pool) bool { return p.Idle && p.UsedBytes == 10*mib })
		s.verify()
	})
}
