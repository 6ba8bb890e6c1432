package poolleader_test

import (
	"cmp"
	"log/slog"
	"slices"
	"testing"

	"dfs/admin"
	"dfs/backup"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/node/maintenance"
	"dfs/node/poolleader"
	"dfs/pool/filemap"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/recovery/diskuse"
	"dfs/tests/support/simdisk"
	"dfs/wal"
)

// revivalSite has a file "film" of one piece, which only the snapshot "first" still has.
type revivalSite struct {
	*site
	operator *admin.Client
	first    blockstore.View
	film     slot.Info
}

func runWithRevival(t *testing.T, test func(revivalSite)) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		ctx := s.t.Context()
		operator, err := admin.Dial(ctx, []string{"a:1"}, admin.Options{Dial: s.dial})
		s.must(err)
		defer operator.Close()
		s.must(s.write("film", slot.PieceBytes))
		s.idle()
		entry, err := s.files.Lookup(ctx, nil, fs.RootIno, "film")
		s.must(err)
		r := revivalSite{site: s, operator: operator,
			film: slot.Info{Ref: slot.Ref{Segment: 1}, Owner: slot.Owner{Ino: uint64(entry.Attr.Ino)}}}
		r.first = r.snapshot("first")
		r.empty()
		test(r)
	})
}

func (s revivalSite) snapshot(name string) blockstore.View {
	taken, err := s.operator.CreateSnapshot(s.t.Context(), name)
	s.must(err)
	return blockstore.View(taken.Index)
}

func (s revivalSite) empty() {
	_, err := s.files.SetAttr(s.t.Context(), nil, fs.Ino(s.film.Ino), 0, fs.SetAttr{Size: new(uint64(0))})
	s.must(cmp.Or(err, s.files.SyncAll(s.t.Context())))
}

// tryRevive commits the snapshot's inode and map page while no file server runs.
func (s revivalSite) tryRevive(inode, page []byte) error {
	ctx := s.t.Context()
	s.must(s.files.Close(ctx))
	defer func() { s.files = s.mount() }()
	session, err := maintenance.Open(ctx, s.client, "revival", nil)
	s.must(err)
	defer session.Close()
	s.must(session.Store.Reserve(ctx, 1))
	var events table.Events
	events.Revive(s.film.Ref, slot.PieceBlocks)
	var op wal.Op
	op.Write(layout.InodeAddr(s.film.Ino), 0, inode)
	op.Write(filemap.PageOf(s.film.Owner).Addr, 0, page)
	op.AddAlloc(1)
	op.Sections.Append(wal.SectionPool, events)
	_, err = session.Log.Commit(&op)
	return cmp.Or(err, session.Log.Flush(ctx, 0))
}

func (s revivalSite) readFirst() (inode, page []byte) {
	at := layout.InodeAddr(s.film.Ino)
	spans := []wal.Span{{VDisk: at.VDisk, Block: at.Block, Count: 1}, filemap.PageOf(s.film.Owner).Span()}
	results, _, err := s.nodes[s.leader()].Replica().LocalAt(s.first).ReadLocal(s.t.Context(), spans, 0)
	s.must(err)
	return results[0].Data, results[1].Data
}

func (s revivalSite) revive() { s.must(s.tryRevive(s.readFirst())) }

// wantHolds waits for the pieces that each snapshot alone holds, oldest first.
func (s revivalSite) wantHolds(want ...uint64) {
	s.t.Helper()
	s.await("the sizes of the snapshots", func(p report.Pool) bool {
		list, err := s.operator.Snapshots(s.t.Context())
		s.must(err)
		return p.Idle && slices.EqualFunc(list, want, func(got admin.Snapshot, pieces uint64) bool {
			return got.PoolHeldBytes == pieces*slot.PieceBytes
		})
	})
}

func TestARevivedSlotStaysUntilItsLastSnapshotGoes(t *testing.T) {
	runWithRevival(t, func(s revivalSite) {
		ctx := s.t.Context()
		s.snapshot("gap")
		s.wantHolds(1, 0)
		s.revive()
		s.wantHolds(0, 0)
		s.verify()

		last := s.snapshot("last")
		s.empty()
		s.wantHolds(0, 0, 0)
		var source backup.Cluster
		disconnect, err := source.Connect(ctx, s.client)
		s.must(err)
		defer disconnect()
		freed, err := diskuse.Freed(ctx, source.Logical(), []blockstore.View{last}, blockstore.Live)
		if err != nil || freed.Pool != 0 {
			s.t.Errorf("removing one of two holders frees %+v: %v", freed, err)
		}

		inode, page := s.readFirst()
		s.must(s.operator.RemoveSnapshot(ctx, "first"))
		s.wantHolds(0, 1)
		s.must(s.operator.RemoveSnapshot(ctx, "last"))
		s.await("an empty pool", func(p report.Pool) bool { return p.UsedBytes == 0 })
		if err := s.tryRevive(inode, page); !errors.Is(err, errors.KindNoReserve) {
			s.t.Errorf("the revival of a free slot: %v", err)
		}
	})
}

func TestNobodyBlamesACollectorThatARevivalHasOvertaken(t *testing.T) {
	runWithRevival(t, func(s revivalSite) {
		s.revive()
		leader := poolleader.Options{Replica: s.nodes[s.leader()].Replica(), Peers: s.client,
			Log: slog.New(slog.DiscardHandler), Failed: func(f selfcheck.Failure) { s.t.Errorf("%s is blamed", f.Machine) }}
		if poolleader.Confirm(s.t.Context(), leader, s.film, uint64(s.first)) {
			s.t.Error("a live slot may be freed")
		}
	})
}

func TestStatusNamesASnapshotOfARevivedLostSlot(t *testing.T) {
	runWithRevival(t, func(s revivalSite) {
		_, err := s.admin().Forget(s.t.Context(), &poolpb.ForgetRequest{Disks: s.ids(s.idle(), "a", "b"), AcceptLoss: true})
		s.must(err)
		wantDamaged := func(names ...string) {
			s.await("the snapshots' names", func(p report.Pool) bool { return slices.Equal(p.DamagedSnapshots, names) })
		}
		wantDamaged("first")
		s.revive()
		s.snapshot("last")
		s.empty()
		wantDamaged("first", "last")
	})
}
