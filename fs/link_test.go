package fs

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/progress"
)

// withSlowLink is withStream for a mount whose link is slow, and always sending.
func withSlowLink(t *testing.T, test func(*testing.T, *pooledFile)) {
	withStream(t, func(t *testing.T, f *pooledFile) {
		f.w.link = progress.FixedLink{IsSlow: true, IsSending: true}
		slow := f.another(f.w.mount(Options{}), "slow")
		f.w.link = nil
		synctest.Wait()
		test(t, slow)
		slow.elsewhere().verify()
	})
}

// Each Put outlasts the limits of the queue and of the mover, and QuorumWait.
func TestPoolMovingPutsAreNotSentAgain(t *testing.T) {
	withSlowLink(t, func(t *testing.T, f *pooledFile) {
		f.delayPuts(70 * time.Second)
		logged := f.logged(func() {
			for piece := range 4 {
				f.stream(piece*pieceBytes, (piece+1)*pieceBytes, pieceBytes/2)
				if held := f.DirectWrites().HeldBytes; held > 2*pieceBytes {
					t.Errorf("the queue holds %d bytes", held)
				}
			}
			time.Sleep(time.Second) // or the flush would send the last piece through the log
		})
		if logged > 10_000 {
			t.Errorf("%d bytes went through the log", logged)
		}
		f.wantPooled(4 * pieceBytes / blockSize)
	})
}

func TestPoolSlowLinkLeavesLoggedDataToTheLeader(t *testing.T) {
	withSlowLink(t, func(_ *testing.T, f *pooledFile) {
		for off := 0; off < 2*pieceBytes; off += 8 * blockSize {
			f.must(f.put(off, 8*blockSize))
			f.must(f.Fsync(ctx, f.h, false))
		}
		time.Sleep(2 * time.Minute)
		f.wantPooled(0)
	})
}

func TestPoolSlowLinkStillMovesForRoom(t *testing.T) {
	withPool(t, 2, 64, func(_ *testing.T, f *pooledFile) {
		f.w.link = progress.FixedLink{IsSlow: true}
		slow := f.another(f.w.mount(Options{ReserveBatch: 64}), "slow")
		synctest.Wait()
		for off := 0; off < 6<<20; off += 8 * blockSize {
			slow.must(slow.put(off, 8*blockSize))
			slow.must(slow.Fsync(ctx, slow.h, false))
		}
		slow.verify()
	})
}

func TestPoolSmallChangesPassALargeWriteOnASlowLink(t *testing.T) {
	withSlowLink(t, func(t *testing.T, f *pooledFile) {
		f.delayPuts(time.Minute)
		f.must(f.put(0, 4*pieceBytes))
		start := time.Now()
		f.create(RootIno, "note")
		if took := time.Since(start); took > 0 {
			t.Errorf("a create has waited for %v", took)
		}
		f.must(f.SyncAll(ctx))
	})
}
