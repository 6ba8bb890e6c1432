// Package mover moves pieces of files from the store to the pool, and makes writers wait for the room that this gives.
//
// # Contract
//
// A move has three steps, and holds no lock between them:
//
//  1. Copy all of the piece's current blocks, under the shared lock.
//  2. Put the copy into a granted slot.
//  3. Under the exclusive lock, if the copy is current and the grant still exists, commit one operation that points to
//     the slot and trims the store's blocks.
//
// A move that fails changes nothing. The queue is only a hint, because the leader's mover finds every piece that a
// session forgets. An idle Mover has no goroutine and no grant.
package mover

import (
	"cmp"
	"context"
	stderrors "errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/fs/internal/contents"
	"dfs/internal/base/errors"
	"dfs/internal/pool/grants"
	"dfs/internal/pool/slot"
)

const (
	// A session copies at most workersMax batches at a time: 16 MiB.
	batchPieces, workersMax = 16, 4
	// putWait bounds a request for slots together with their Put.
	putWait = 30 * time.Second
)

// File is an inode that its session keeps in memory until Close. Its methods take the locks that they need.
type File interface {
	// Copy is step 1. It returns nil if there is nothing to move.
	Copy(ctx context.Context, piece uint64, rewrite bool) (*contents.Move, error)
	// Adopt is step 3. It skips the copies that are not current.
	Adopt(ctx context.Context, moves []*contents.Move, run grants.Run) error
	Close()
}

// poolError is a failure of the pool, which would stop the moves of other files too.
type poolError struct{ error }

func (e poolError) Unwrap() error { return e.error }

func poolFailed(err error) bool { return stderrors.As(err, new(poolError)) }

// Move moves pieces now. With rewrite, a piece that is wholly in the pool gets a new slot. The failure of one file does
// not stop the others.
func (m *Mover) Move(ctx context.Context, pieces []slot.Owner, rewrite bool) error {
	if sp, err := m.gauge.read(ctx, 0); err != nil || !sp.Enabled {
		return cmp.Or(err, errNoPool)
	}
	defer m.start() // to end the grant
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers errgroup.Group
	workers.SetLimit(workersMax)
	for batch := range slices.Chunk(pieces, batchPieces) {
		if ctx.Err() != nil {
			break
		}
		workers.Go(func() error {
			err := m.moveBatch(ctx, batch, rewrite)
			if poolFailed(err) {
				cancel(err)
			}
			return err
		})
	}
	err := workers.Wait()
	return cmp.Or(context.Cause(ctx), err)
}

// MoveHeld moves one batch of pieces whose writes wait before the log. If the pool fails, it tries one other grant.
func (m *Mover) MoveHeld(ctx context.Context, pieces []slot.Owner) error {
	defer m.start() // to end the grant
	m.held.Add(1)
	defer m.held.Add(-1)
	err := m.moveBatch(ctx, pieces, false)
	if poolFailed(err) && ctx.Err() == nil {
		err = m.moveBatch(ctx, pieces, false)
	}
	return err
}

var errNoPool = errors.New(errors.KindNotSupported, "this cluster has no pool: run dfs pool enable")

// moveBatch lets pieces of several files share a Put.
func (m *Mover) moveBatch(ctx context.Context, pieces []slot.Owner, rewrite bool) (failure error) {
	m.moving.Add(1)
	defer m.moving.Add(-1)
	files := map[uint64]File{}
	var moves []*contents.Move
	for _, o := range pieces {
		if files[o.Ino] == nil {
			files[o.Ino] = m.host.Open(o.Ino)
			defer files[o.Ino].Close()
		}
		move, err := files[o.Ino].Copy(ctx, o.Piece, rewrite)
		if failure = cmp.Or(failure, err); move != nil {
			defer move.Close()
			moves = append(moves, move)
		}
	}
	slices.SortFunc(moves, func(a, b *contents.Move) int { return a.Compare(b.Owner) })
	for len(moves) > 0 {
		run, err := m.put(ctx, moves)
		if err != nil {
			return poolError{err}
		}
		err = adopt(ctx, files, moves[:run.Count], run)
		if run.Release(); err == grants.ErrEnded {
			return poolError{err}
		}
		failure, moves = cmp.Or(failure, err), moves[run.Count:]
		m.moved.Add(uint64(run.Count))
	}
	return failure
}

// put is step 2 for as many of the moves as one grant takes.
func (m *Mover) put(ctx context.Context, moves []*contents.Move) (grants.Run, error) {
	ctx, cancel := context.WithTimeout(ctx, putWait)
	defer cancel()
	run, err := m.grants.Take(ctx, len(moves))
	if err != nil {
		return run, err
	}
	slots := make([]slot.Data, run.Count)
	for i := range slots {
		moves[i].Ref = run.Ref(i)
		slots[i] = moves[i].Data
	}
	if err = run.Put(ctx, slots); err != nil {
		run.Release()
	}
	return run, err
}

// adopt commits one operation for each file. The moves are sorted.
func adopt(ctx context.Context, files map[uint64]File, moves []*contents.Move, run grants.Run) (failure error) {
	for len(moves) > 0 {
		n := 1
		for n < len(moves) && moves[n].Ino == moves[0].Ino {
			n++
		}
		failure, moves = cmp.Or(failure, files[moves[0].Ino].Adopt(ctx, moves[:n], run)), moves[n:]
	}
	return failure
}
