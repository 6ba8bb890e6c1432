package mover

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/contents"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/fstest"
)

// slowHost has an empty store, and takes perPiece to find that a piece need not move.
type slowHost struct {
	Files
	ctx      context.Context
	perPiece time.Duration
	link     progress.FixedLink
}

func (h slowHost) Link() progress.Link { return h.link }

func (slowHost) Retain(uint64) func()         { return func() {} }
func (slowHost) Commit(table.Events) error    { return nil }
func (slowHost) Flush(context.Context) error  { return nil }
func (h slowHost) Go(f func(context.Context)) { go f(h.ctx) }

func (slowHost) StoreSpace(context.Context) (space.Store, error) {
	return space.Store{Capacity: 1 << 30}, nil
}

func (h slowHost) Copy(ctx context.Context, _ slot.Owner, _ bool) (*contents.Move, error) {
	return nil, retry.Sleep(ctx, h.perPiece)
}

func TestWritersWaitOnlyForAMoverThatAdvances(t *testing.T) {
	for name, c := range map[string]struct {
		perPiece, want time.Duration
		revoke         time.Duration
	}{
		"slow":    {perPiece: 40 * time.Millisecond, want: backlogMax / workersMax * 40 * time.Millisecond},
		"stalled": {perPiece: time.Hour, want: stallAfter},
		"revoke":  {perPiece: 40 * time.Millisecond, revoke: revokeDelay},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk, ctx, start := fstest.NewDisk(1), t.Context(), time.Now()
			disk.EnablePool(1 << 30)
			host := slowHost{ctx: ctx, perPiece: c.perPiece}
			m := New(host, host, disk.PoolClient(blockstore.Session{}), slog.New(slog.DiscardHandler))
			err := m.Require(ctx)
			for i := uint64(0); i < 2*backlogMax && err == nil; i++ {
				if d := (space.Demand{Kind: space.Write, Blocks: slot.PieceBlocks}); !m.TryTake(d) {
					err = m.Await(ctx, d, func() time.Duration { return c.revoke })
				}
				m.Wrote(Write{Ino: 16, Off: i * slot.PieceBytes, End: (i + 1) * slot.PieceBytes, Fresh: true})
			}
			if took := time.Since(start); err != nil || (took-c.want).Abs() > time.Second {
				t.Errorf("%s: the writer took %v, want %v: %v", name, took, c.want, err)
			}
		})
	}
}

func TestAMovingPieceCountsOnlyItsNewBlocks(t *testing.T) {
	var q queue
	q.reset()
	piece := slot.Owner{Ino: 16}
	write := Write{Ino: piece.Ino, End: slot.BlockSize, Stored: slot.Run(10, 50)}
	q.note(write, time.Now())
	q.schedule(piece)
	batch := q.take(batchPieces)
	q.note(write, time.Now())
	if staying, leaving := q.pieces[piece].blocks(), q.moving[piece]; staying != 1 || leaving != 41 {
		t.Errorf("during the move, %d blocks stay and %d leave", staying, leaving)
	}
	q.finish(batch)
	q.note(write, time.Now())
	if staying := q.pieces[piece].blocks(); staying != 41 || len(q.moving) > 0 {
		t.Errorf("after a move that freed nothing, %d blocks stay; moving: %v", staying, q.moving)
	}
}
