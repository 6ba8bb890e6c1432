package fileserver

import (
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/fileserver/backlog"
	"dfs/fs"
	"dfs/internal/space"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

const imagePieces = 40

// withImage starts with /image in the pool.
func withImage(t *testing.T, test func(*testing.T, *movingCluster)) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		for piece := range uint64(imagePieces) {
			c.write("image", piece*slot.PieceBlocks, slot.PieceBlocks)
			time.Sleep(2 * fileQuiet)
		}
		c.after(2*overwriteRest, imagePieces*slot.PieceBlocks, 0)
		test(t, c)
	})
}

// patch overwrites so many blocks in each of the pieces [first, end).
func (c *movingCluster) patch(first, end, blocks uint64) {
	for piece := first; piece < end; piece++ {
		c.write("image", piece*slot.PieceBlocks+8, blocks)
	}
}

func (c *movingCluster) wantRewritten(wait time.Duration, least, most uint64) {
	c.t.Helper()
	time.Sleep(wait)
	if got := c.pool.Table().DroppedBlocks / slot.PieceBlocks; got < least || got > most {
		c.t.Fatalf("%d pieces have new slots, want %d to %d", got, least, most)
	}
}

func TestFewOverwritesStayInTheStore(t *testing.T) {
	withImage(t, func(t *testing.T, c *movingCluster) {
		c.patch(0, 30, 1)
		c.wantRewritten(2*overwriteRest, 0, 0)
		scans := c.scans.Load()
		c.after(time.Hour, imagePieces*slot.PieceBlocks, 0)
		if c.scans.Load() != scans {
			t.Error("the mover scans an idle store")
		}
		c.patch(37, 40, 20)
		c.wantRewritten(overwriteRest/2, 0, 0)
		c.wantRewritten(overwriteRest, 3, 3)
	})
}

func TestPressureMovesOnlyTheFullestPieces(t *testing.T) {
	withImage(t, func(_ *testing.T, c *movingCluster) {
		c.patch(0, 15, 2)
		c.patch(15, 40, 30)
		c.wantRewritten(time.Minute, 2, 4)
	})
}

func TestPressureLeavesWhatASnapshotHolds(t *testing.T) {
	withImage(t, func(_ *testing.T, c *movingCluster) {
		c.patch(0, 20, 2)
		now, _ := c.mover.state()
		c.snapshot.Store(now.lastWrite)
		c.held.Store(950)
		c.wantRewritten(time.Minute, 0, 0)
		c.wantRewritten(time.Hour, 20, 20) // once, or each later snapshot would hold them too
	})
}

func TestHollowSlotsAreRewritten(t *testing.T) {
	withImage(t, func(t *testing.T, c *movingCluster) {
		ctx := t.Context()
		e, h, _, err := c.files.Create(ctx, nil, fs.RootIno, "image", 0o644, syscall.O_RDWR)
		c.must(err)
		const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
		c.pool.SetDown(true)
		for piece, blocks := range []uint64{63, 33, 32, 1} {
			c.must(c.files.Allocate(ctx, nil, h, uint64(piece)*slot.PieceBytes, blocks*wal.BlockSize, punch))
		}
		_, err = c.files.SetAttr(ctx, nil, e.Attr.Ino, h, fs.SetAttr{Size: new(uint64(4*slot.PieceBytes + wal.BlockSize))})
		c.must(err)
		c.must(c.files.SyncAll(ctx))
		now, _ := c.mover.state()
		c.mu.Lock()
		c.changed[blockstore.ChunkOf(wal.Addr{VDisk: uint64(e.Attr.Ino), Block: filemap.Base})] = now.lastWrite
		c.mu.Unlock()
		c.touched.Note(uint64(e.Attr.Ino))
		c.after(time.Minute, 5*slot.PieceBlocks, 0)
		c.poolFull.Store(true)
		for range 20 {
			c.write("empty", 0, 0) // begins a round
			time.Sleep(3 * time.Second)
			if got := c.mover.Status(); got.Wait != backlog.WaitPoolFull {
				t.Fatalf("while rewrites wait for a full pool, the status is %+v", got)
			}
		}
		c.poolFull.Store(false)
		c.pool.SetDown(false)
		const live = 1 + 31 + 2*slot.PieceBlocks + 1
		c.after(time.Minute, live, 0)
		if reason := c.mover.Status().Wait; reason != "" {
			t.Errorf("after the rewrites, moving still waits: %s", reason)
		}

		reads := c.reads.Load()
		c.write("empty", 0, 0)
		c.after(time.Minute, live, 0)
		if c.reads.Load() != reads {
			t.Error("an unchanged map was read again")
		}
	})
}

// halfApplied is a device on which a move has trimmed the first piece, and has not yet changed the pointer.
type halfApplied struct {
	*movingCluster
	seen bool
}

func (d *halfApplied) Presence(span wal.Span, present []byte) error {
	if firstPiece := span.Block == 0 && span.Count == slot.PieceBlocks; firstPiece && !d.seen {
		d.seen = true
		return nil
	}
	return d.movingCluster.Presence(span, present)
}

func TestAHalfAppliedMoveCausesNoRewrite(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		c.write("image", 0, slot.PieceBlocks)
		c.after(time.Minute, slot.PieceBlocks, 0)
		c.patch(0, 1, 40)
		device := &halfApplied{movingCluster: c}
		m := NewMover(nil, device, nil, "", c.mover.log)
		now, _ := c.mover.state()
		m.findHollow(t.Context(), now)
		m.rewriteHollow()
		if !device.seen || len(m.rewrites) > 0 {
			t.Errorf("the sweep saw the piece: %v; rewrites: %v", device.seen, m.rewrites)
		}
	})
}

func TestMoverSaysWhatItWaitsFor(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		want := func(after time.Duration, wait backlog.Wait) {
			t.Helper()
			time.Sleep(after)
			if got := c.mover.Status(); got.Wait != wait || got.Bytes != 100*wal.BlockSize || got.Wait == "" {
				t.Fatalf("got %+v, want reason %q", got, wait)
			}
		}
		c.write("f", 0, 100)
		want(time.Second, backlog.WaitBusyFiles)
		c.pool.SetDown(true)
		want(time.Minute, backlog.WaitPoolDown)
		c.poolFull.Store(true)
		want(time.Minute, backlog.WaitPoolFull)
		c.poolFull.Store(false)
		c.snapshot.Store(1)
		c.held.Store(1024 + space.MoveSteps)
		c.pool.SetDown(false)
		want(time.Minute, backlog.WaitStoreHeld)
		c.held.Store(1024)
		c.after(time.Minute, 100, 0)
	})
}
