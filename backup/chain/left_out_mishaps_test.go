package chain

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"dfs/backup/repo/save"
	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

var harms = map[string]func(*fstest.Disk, wal.Addr){"rot": (*fstest.Disk).Rot, "flip": (*fstest.Disk).Flip}

func TestDamagedInodeNeitherStopsARunNorUploadsTheFilm(t *testing.T) {
	for name, harm := range harms {
		for _, p := range []string{"/films/a.mkv", "/films/a.srt", "/films/old"} {
			t.Run(name+p, func(t *testing.T) {
				h := homeWithFilm(pooledWorld(t, roomy))
				h.files.mkdir("/films/old")
				for i := range 200 { // so that no pack of inodes becomes sparse
					h.files.write(fmt.Sprint("/photos/", i), 0, random(byte(i), 2000))
				}
				before := h.save("/films")
				at := layout.InodeAddr(uint64(h.files.ino(p)))
				harm(h.disk, at)
				harm(h.copies[1], at) // the snapshots share the block
				h.files.write("/photos/a.jpg", 0, subtitles)
				wantEqual(t, before.LeftOut, h.save("/films").LeftOut)
			})
		}
	}
}

func TestDamagedMapOfALeftOutFilmDoesNotMatter(t *testing.T) {
	for name, harm := range harms {
		t.Run(name, func(t *testing.T) {
			h := homeWithFilm(pooledWorld(t, roomy))
			h.files.toPool("/films/a.mkv", false)
			must(t, h.files.SyncAll(ctx))
			harm(h.disk, filemap.PageOf(slot.Owner{Ino: uint64(h.files.ino("/films/a.mkv"))}).Addr)
			wantEqual(t, false, h.save("/films").Incomplete)
			wantEqual(t, true, h.save().Incomplete)
			wantEqual(t, false, h.save("/films").Incomplete)
			h.wantRestore(newWorld(t, roomy), h.newest(), withoutFilm)
		})
	}
}

func TestLeavingOutWorksOnATargetThatIsFullToTheByte(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.stored.Capacity = h.stored.Bytes() + 4<<20
	_, err := h.trySave(save.Options{})
	wantError(t, err, errors.KindNoSpace, "")
	h.stored.Capacity = h.stored.Bytes()
	h.save("/films")
	h.wantBackup(h.newest(), withoutFilm)
}

func TestRecoveredClusterMustStateItsList(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	h.save("/films")
	h.id = "two"
	_, err := h.trySave(save.Options{})
	wantError(t, err, errors.KindInvalid, "--leave-nothing-out")
}

func TestResumeInAReturningFile(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, w *world) {
		h := homeWithFilm(w)
		h.save("/films")
		wantError(t, h.failSave(4), errors.KindNoSpace, "")
		wantError(t, h.failSave(3), errors.KindNoSpace, "")
		wantEqual(t, true, h.save().Resumed)
		h.wantRestore(newWorld(t, roomy), expect.Value(h.repo.Find(ctx, "2")), withFilm)
	})
}

// fullListings counts the chunks that are listed from the empty store.
type fullListings struct {
	*world
	chunks atomic.Int64
}

func (l *fullListings) Changes(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	page, next, err := l.world.Changes(ctx, from, to, after)
	if from == 0 {
		l.chunks.Add(int64(len(page)))
	}
	return page, next, err
}

func TestDeletingAFilmDoesNotListTheStore(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	for i := range 200 {
		h.files.write(fmt.Sprint("/photos/", i), 0, subtitles)
	}
	h.save("/films")
	h.files.unlink("/films/a.mkv")
	source, listings := h.cluster(), &fullListings{world: h.world}
	source.Reader = listings
	expect.Value(save.Run(ctx, source, h.repo, save.Options{LeaveOut: []string{"/films"}}))
	if n := listings.chunks.Load(); n > 100 {
		t.Errorf("the run has listed %d chunks", n)
	}
}
