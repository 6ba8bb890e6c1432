package fs

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/internal/base/retry"
	"dfs/pool/slot"
)

// A store with a quarter of the file frees 4 writes with a random piece, and about 7 with the fullest.
func TestPoolScatteredWritesMoveTheFullestPiecesEarly(t *testing.T) {
	const storeMiB, pieces, writeBytes, writes = 16, 192, 16 << 10, 1500
	withPool(t, storeMiB, 1024, func(t *testing.T, f *pooledFile) {
		for piece := range pieces {
			f.must(f.put(piece*pieceBytes, pieceBytes))
		}
		f.wantPooled(pieces * slot.PieceBlocks)
		f = f.elsewhere() // with an empty cache
		f.pool.OnPut(func(ctx context.Context) error { return retry.Sleep(ctx, 10*time.Millisecond) })
		places := rand.New(rand.NewPCG(1, 2))
		scatter := func() (moved uint64, waits int) {
			before := f.pool.Table().DroppedBlocks
			for range writes {
				start := time.Now()
				f.must(f.put(places.IntN(pieces*pieceBytes/writeBytes)*writeBytes, writeBytes))
				if time.Since(start) > 0 {
					waits++
				}
				time.Sleep(time.Millisecond)
			}
			return (f.pool.Table().DroppedBlocks - before) / slot.PieceBlocks, waits
		}
		scatter()
		moved, waits := scatter()
		t.Logf("%d writes moved %d pieces, and waited %d times", writes, moved, waits)
		if moved > writes/7 || waits > 0 {
			t.Error("that is too many")
		}
		f.must(f.SyncAll(ctx))
		f.elsewhere().verify()
	})
}

func TestPoolRewritesAQuietPieceOfABusyFile(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		old, other := f.slotOf(0), f.elsewhere()
		f.pool.OnPut(func(context.Context) error { return f.put(pieceBytes, blockSize) })
		f.must(other.MovePieces(ctx, []slot.Owner{{Ino: uint64(f.ino)}}, true))
		f.pool.OnPut(nil)
		f.verify()
		if f.slotOf(0) == old {
			t.Error("the piece has kept its slot")
		}
	})
}

// overwrite changes blocks of a piece, with one small write for each.
func (f *pooledFile) overwrite(piece int, blocks slot.Mask) error {
	for _, i := range blocks.All() {
		off := piece*pieceBytes + i*blockSize
		f.data[off]++
		if _, err := f.Write(ctx, f.h, f.data[off:off+blockSize], uint64(off), WriteOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// moveNow moves pieces now, and waits for the record.
func (f *pooledFile) moveNow(pieces ...uint64) {
	var owners []slot.Owner
	for _, piece := range pieces {
		owners = append(owners, slot.Owner{Ino: uint64(f.ino), Piece: piece})
	}
	f.must(f.MovePieces(ctx, owners, false))
	f.must(f.SyncAll(ctx))
}

func TestPoolMoveLeavesOnlyWhatWasWrittenMeanwhile(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		_, _, before := f.w.disk.Counts()
		f.must(f.overwrite(1, slot.Run(10, 40)))
		meanwhile := slot.Run(0, 2) | slot.Run(20, 23) | slot.Run(39, 41)
		f.pool.OnPut(func(context.Context) error { return f.overwrite(1, meanwhile) })
		f.moveNow(1)
		f.pool.OnPut(nil)
		if _, _, used := f.w.disk.Counts(); used-before != int64(meanwhile.Count()) {
			t.Errorf("the store keeps %d blocks of the piece, want %d", used-before, meanwhile.Count())
		}
		f.verify()
		f.elsewhere().verify()
	})
}

// The second move has newer bytes in its slot, so the first must not replace that slot.
func TestPoolMoveYieldsToALaterMove(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.overwrite(0, slot.Run(0, 8)))
		f.pool.OnPut(func(context.Context) error {
			f.pool.OnPut(nil)
			f.must(f.overwrite(0, slot.Run(30, 31)))
			f.moveNow(0)
			return nil
		})
		f.moveNow(0)
		f.elsewhere().verify()
	})
}

// copyHook calls afterCopy after step 1 of each move.
type copyHook struct {
	movingFiles
	afterCopy func()
}

func (h copyHook) Copy(ctx context.Context, piece slot.Owner, rewrite bool) (*contents.Move, error) {
	defer h.afterCopy()
	return h.movingFiles.Copy(ctx, piece, rewrite)
}

// With two copies in one operation, the first would free a block that the second does not point to.
func TestPoolAPieceThatIsListedTwiceKeepsItsBlocks(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.overwrite(0, slot.Run(0, 8)))
		toggle := func() {
			f.data[0] ^= 1
			f.write(f.h, string(f.data[:blockSize]), 0)
		}
		ss, piece := f.cur.Load(), slot.Owner{Ino: uint64(f.ino)}
		m := mover.New(copyHook{movingFiles{ss}, toggle}, moverHost{ss}, ss.reader.pool, f.Server.log)
		f.must(m.Move(ctx, []slot.Owner{piece, piece}, false))
		f.must(f.SyncAll(ctx))
		f.elsewhere().verify()
	})
}

func TestPoolMoveReadsScatteredOverwritesInOneRequest(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		f.must(f.overwrite(0, 0x0101_0101_0101_0101))
		f.must(f.overwrite(1, 1))
		f = f.elsewhere()
		f.moveNow(1) // loads the inode and its map
		before := f.w.disk.Questions()
		f.moveNow(0)
		if requests := f.w.disk.Questions() - before; requests != 1 {
			t.Errorf("the move made %d requests to the store", requests)
		}
		f.elsewhere().verify()
	})
}

func TestPoolMovedPiecesDoNotDisplaceOverwritesInTheCache(t *testing.T) {
	withPool(t, 64, 1024, func(t *testing.T, f *pooledFile) {
		f.must(f.put(0, 8*pieceBytes))
		f.wantPooled(8 * slot.PieceBlocks)
		f = f.on(f.w.mount(Options{CacheBlocks: 256}))
		patch := func(pieces ...int) {
			for _, piece := range pieces {
				f.must(f.overwrite(piece, slot.Run(0, 48)))
				f.must(f.SyncAll(ctx))
			}
		}
		patch(0, 1, 2, 3, 4, 5)
		f.moveNow(1, 2)
		patch(6, 7)
		before, _, _ := f.w.disk.Counts()
		f.moveNow(3, 4, 5, 6, 7)
		if reads, _, _ := f.w.disk.Counts(); reads != before {
			t.Errorf("the moves read %d blocks from the store", reads-before)
		}
	})
}

func TestPoolStreamThatPausesInAPieceStillSkipsTheLog(t *testing.T) {
	withStream(t, func(t *testing.T, f *pooledFile) {
		const step, pauseAt = pieceBytes / 2, 2*pieceBytes + pieceBytes/2
		f.delayPuts(200 * time.Millisecond)
		logged := f.logged(func() {
			f.stream(0, pauseAt, step)
			time.Sleep(100 * time.Millisecond) // the half piece begins to move
			f.stream(pauseAt, pauseAt+step, step)
			time.Sleep(time.Second)
		})
		if logged >= 2*step {
			t.Errorf("%d bytes went through the log, more than the half piece before the pause", logged)
		}
		f.elsewhere().verify()
	})
}
