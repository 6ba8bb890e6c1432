package poolleader_test

import (
	"context"
	"fmt"
	"testing"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage/logical"
	"dfs/pool/slot"
	"dfs/recovery/diskuse"
	"dfs/wal"
)

// watchedMap calls onListing after each listing of the chunk map.
type watchedMap struct {
	blockstore.SnapshotReader
	onListing func()
}

func (m watchedMap) Changes(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	defer m.onListing()
	return m.SnapshotReader.Changes(ctx, from, to, after)
}

func (m watchedMap) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	defer m.onListing()
	return m.SnapshotReader.Diff(ctx, q)
}

// wantSizes compares the sizes with those that a full backup of each snapshot has.
func (s revivalSite) wantSizes(source backup.Cluster, sizes *diskuse.SnapshotSizes) {
	s.t.Helper()
	ctx := s.t.Context()
	list, err := s.operator.Snapshots(ctx)
	s.must(err)
	s.must(sizes.Complete(ctx, list))
	got := map[string]uint64{}
	for _, snapshot := range list {
		got[snapshot.Name] = snapshot.UsedBytes
	}
	remaining, err := source.Reader.Snapshots(ctx)
	s.must(err)
	for _, snapshot := range remaining {
		h, err := source.Header(ctx, snapshot, archive.Header{})
		s.must(err)
		if want := h.UsedBlocks * wal.BlockSize; got[snapshot.Name] != want || want < slot.PieceBytes {
			s.t.Errorf("%s has %d bytes, want %d", snapshot.Name, got[snapshot.Name], want)
		}
	}
}

func TestTheSizesOfAllSnapshotsCostOneWalk(t *testing.T) {
	runWithRevival(t, func(s revivalSite) {
		var source backup.Cluster
		disconnect, err := source.Connect(s.t.Context(), s.client)
		s.must(err)
		defer disconnect()
		walks, watched := 0, source
		watched.Reader = watchedMap{SnapshotReader: source.Reader, onListing: func() {
			walks++
			if walks == 2 {
				s.must(s.operator.RemoveSnapshot(s.t.Context(), "1-1"))
			}
		}}
		sizes := diskuse.SnapshotSizes{Connect: func(context.Context) (logical.Store, func(), error) {
			return watched.Logical(), func() {}, nil
		}}
		for round, walksMax := range []int{1, 3} { // the removal costs the second round another walk
			for i := range 3 {
				name := fmt.Sprintf("%d-%d", round, i)
				s.must(s.write(name, slot.PieceBytes))
				s.idle()
				s.snapshot(name)
			}
			s.wantSizes(source, &sizes)
			if walks > walksMax {
				s.t.Fatalf("%d walks of the map after round %d", walks, round)
			}
		}
	})
}

func TestAFolderHoldsARevivedSlotOnce(t *testing.T) {
	runWithRevival(t, func(s revivalSite) {
		ctx := s.t.Context()
		s.snapshot("gap")
		s.revive()
		s.snapshot("last")
		s.empty()
		dir, err := s.files.Mkdir(ctx, &fs.Caller{}, fs.RootIno, "dir", 0o755)
		s.must(err)
		s.must(s.files.Rename(ctx, &fs.Caller{}, fs.RootIno, "film", dir.Attr.Ino, "film", 0))
		s.must(s.files.SyncAll(ctx))
		var source backup.Cluster
		disconnect, err := source.Connect(ctx, s.client)
		s.must(err)
		defer disconnect()
		dirs, err := diskuse.Directories(ctx, source.Logical(), "/dir", s.snapshot("now"))
		s.must(err)
		if d := dirs[0]; d.Files != 1 || d.Held/slot.PieceBlocks != 1 {
			s.t.Errorf("got %+v", d)
		}
	})
}
