// Package mover moves pieces of files from the store to the pool, and makes writers wait for the room that this gives.
//
// # Contract
//
// A move has three steps, and holds no lock between them:
//
//  1. Copy all of the piece's current blocks, under the shared lock.
//  2. Put the copy into a granted slot.
//  3. Under the exclusive lock, if the grant still exists, commit one operation that points to the copy's current blocks
//     and trims them in the store. Blocks that have changed since step 1 stay there. If the piece's writes still wait
//     before the log, and nothing has changed, rewrite those instead (package direct).
//
// A move that fails changes nothing. The Mover's own queue of pieces is only a hint, because the leader's mover finds
// every piece that a session forgets. An idle Mover has no goroutine and no grant.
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
	"dfs/internal/base/progress"
	"dfs/pool/grants"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	// A session copies at most workersMax batches at a time: 16 MiB.
	batchPieces, workersMax = 16, 4
	// putWait bounds each request for slots, and the time in which a Put does not move.
	putWait = 30 * time.Second
)

// Files is the one interface through which a move, and so a bulk write, calls the file server. It is safe for
// concurrent use. Each method takes the locks that it needs.
type Files interface {
	// Retain keeps an inode in memory from before step 1 until after step 3. It takes no lock of the inode.
	Retain(ino uint64) (release func())
	// Copy is step 1. It returns nil if there is nothing to move.
	Copy(ctx context.Context, piece slot.Owner, rewrite bool) (*contents.Move, error)
	// Adopt is step 3 for moves of different pieces of one file. It skips the blocks that are not current. The result is
	// not durable yet. It returns grants.ErrEnded if the run's grant has ended.
	Adopt(ctx context.Context, moves []*contents.Move, run grants.Run) error
	// Commit adds the end of grants to the log. It does not wait.
	Commit(events table.Events) error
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

// MoveDelayed moves one batch of pieces whose writes wait before the log. If the pool fails, it tries one other grant.
func (m *Mover) MoveDelayed(ctx context.Context, pieces []slot.Owner) error {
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
	retained := map[uint64]bool{}
	var moves []*contents.Move
	for i, o := range pieces {
		if repeated := slices.Contains(pieces[:i], o); repeated {
			continue
		}
		if !retained[o.Ino] {
			retained[o.Ino] = true
			release := m.files.Retain(o.Ino)
			defer release()
		}
		move, err := m.files.Copy(ctx, o, rewrite)
		failure = cmp.Or(failure, err)
		if move != nil {
			defer move.Close()
			moves = append(moves, move)
		}
	}
	slices.SortFunc(moves, func(a, b *contents.Move) int { return a.Compare(b.Owner) })
	return cmp.Or(m.moveCopies(ctx, moves), failure)
}

// moveCopies does steps 2 and 3. Moves that do not fit into one grant have several Puts. These start together. Otherwise
// the second Put would be sent after later batches, and the writes of those batches would wait for it.
func (m *Mover) moveCopies(ctx context.Context, moves []*contents.Move) error {
	if len(moves) == 0 {
		return nil
	}
	takeCtx, cancel := context.WithTimeout(ctx, putWait)
	defer cancel()
	run, err := m.grants.Take(takeCtx, len(moves))
	if err != nil {
		return poolError{err}
	}
	if run.Count == len(moves) {
		return m.moveRun(ctx, moves, run)
	}
	first := make(chan error, 1)
	go func() { first <- m.moveRun(ctx, moves[:run.Count], run) }()
	restErr := m.moveCopies(ctx, moves[run.Count:])
	firstErr := <-first
	if poolFailed(restErr) {
		return restErr
	}
	return cmp.Or(firstErr, restErr)
}

// moveRun does steps 2 and 3 for the moves of one run, and releases the run.
func (m *Mover) moveRun(ctx context.Context, moves []*contents.Move, run grants.Run) error {
	defer run.Release()
	slots := make([]slot.Data, run.Count)
	for i := range slots {
		moves[i].Ref = run.Ref(i)
		slots[i] = moves[i].Data
	}
	putCtx, cancel := progress.WithTimeoutWhile(ctx, putWait, m.host.Link().Sending)
	defer cancel()
	if err := run.Put(putCtx, slots); err != nil {
		return poolError{err}
	}
	err := m.adopt(ctx, moves, run)
	if err == grants.ErrEnded {
		return poolError{err}
	}
	m.moved.Add(uint64(run.Count))
	return err
}

// adopt is step 3, with one call for each file. The moves are sorted.
func (m *Mover) adopt(ctx context.Context, moves []*contents.Move, run grants.Run) (failure error) {
	for len(moves) > 0 {
		n := 1
		for n < len(moves) && moves[n].Ino == moves[0].Ino {
			n++
		}
		err := m.files.Adopt(ctx, moves[:n], run)
		failure = cmp.Or(failure, err)
		moves = moves[n:]
	}
	return failure
}
