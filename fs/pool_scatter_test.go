package fs

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/pool/slot"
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
