package fs

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/pool/grants"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/wal"
)

// EndGrants gives up the session's unused slots of the pool, and cancels its unfinished moves. For a recall, the clerk
// calls it and then SyncAll.
func (s *Server) EndGrants() error {
	ss := s.cur.Load()
	if ss == nil {
		return nil
	}
	return ss.mover.EndGrants()
}

// MovePieces is for dfs's own use. It moves pieces to the pool, and skips those that may not move or that change
// meanwhile. With rewrite, pieces that are in the pool already get new slots.
func (s *Server) MovePieces(ctx context.Context, pieces []slot.Owner, rewrite bool) error {
	return s.do(ctx, func(ss *session) error { return ss.mover.Move(ctx, pieces, rewrite) })
}

// moverHost connects package mover to a session.
type moverHost struct{ spaceSource }

func (h moverHost) Open(ino uint64) mover.File { return movingFile{h.ss, h.ss.node(ino)} }

func (h moverHost) Flush(ctx context.Context) error { return h.ss.drain(ctx, 0) }

func (h moverHost) StoreSpace(ctx context.Context) (blockstore.Space, error) {
	return h.ss.be.Store.Space(ctx)
}

func (h moverHost) Commit(events table.Events) error {
	t := h.ss.newTx()
	defer t.done()
	t.op.Sections.Append(wal.SectionPool, events)
	_, err := t.hand(0, 0)
	return err
}

// movingFile implements mover.File.
type movingFile struct {
	ss *session
	n  *node
}

func (f movingFile) Close() { f.ss.put(f.n) }

// ifMovable calls step with the file locked, unless the file is gone or must stay as it is.
func (f movingFile) ifMovable(ctx context.Context, u use, step func(in *layout.Inode) error) error {
	err := f.ss.withInode(ctx, u, func(_ *node, in *layout.Inode) error {
		if !in.Movable() {
			return nil
		}
		return step(in)
	})
	if errors.Is(err, errors.KindStale) {
		return nil
	}
	return err
}

func (f movingFile) Copy(ctx context.Context, piece uint64, rewrite bool) (move *contents.Move, err error) {
	ctx, cancel := context.WithTimeout(ctx, revokePatience) // writers wait behind a read of a damaged block
	defer cancel()
	err = f.ifMovable(ctx, shared(f.n.ino), func(in *layout.Inode) (err error) {
		move, err = f.n.data.BeginMove(ctx, in, piece, rewrite)
		return err
	})
	complete := false
	if move != nil && err == nil {
		complete, err = move.ReadPooled(ctx)
	}
	if move != nil && !complete {
		move.Close()
		return nil, err
	}
	return move, err
}

// Adopt does not wait for room in the log, because the queue may be waiting for it. The pool's speed bounds its records.
func (f movingFile) Adopt(ctx context.Context, moves []*contents.Move, run grants.Run) error {
	return f.ifMovable(ctx, exclusive(f.n.ino), func(in *layout.Inode) error {
		f.n.limitMemory(f.ss.be.Log.Durable())
		var logged []*contents.Move
		for _, m := range moves {
			current, err := m.Current(ctx, in)
			adopted := false
			if current {
				adopted, err = f.adoptInQueue(ctx, m, run)
			}
			if err != nil {
				return err
			}
			if current && !adopted {
				logged = append(logged, m)
			}
		}
		return f.adoptLogged(ctx, logged, run)
	})
}

// adoptLogged commits the current moves whose data has passed through the log.
func (f movingFile) adoptLogged(ctx context.Context, moves []*contents.Move, run grants.Run) error {
	if len(moves) == 0 {
		return nil
	}
	t := f.ss.newTx()
	defer t.done()
	t.adopts = &run
	for _, m := range moves {
		if err := t.blocks.Edit(ctx, &f.n.data, t.edit(f.n)).Adopt(m); err != nil {
			return err
		}
	}
	return t.commit(ctx)
}
