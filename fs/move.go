package fs

import (
	"context"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/space"
	"dfs/internal/vocab/away"
	"dfs/pool/grants"
	"dfs/pool/slot"
	"dfs/pool/table"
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

// MovePieces moves pieces to the pool, and skips those that may not move or that change meanwhile. With rewrite, pieces
// that are in the pool already get new slots.
func (s *Server) MovePieces(ctx context.Context, pieces []slot.Owner, rewrite bool) error {
	return s.do(ctx, func(ss *session) error { return ss.mover.Move(ctx, pieces, rewrite) })
}

// moverHost implements mover.Host.
type moverHost struct{ ss *session }

var _ mover.Host = moverHost{}

func (h moverHost) Flush(ctx context.Context) error { return h.ss.drain(ctx, 0) }
func (h moverHost) Go(f func(context.Context))      { h.ss.spawn(f) }
func (h moverHost) Link() progress.Link             { return h.ss.s.opts.Link }

func (h moverHost) StoreSpace(ctx context.Context) (space.Store, error) {
	sp, err := h.ss.be.Store.Space(ctx)
	return space.Store{Capacity: sp.CapacityBlocks, Used: sp.UsedBlocks}, err
}

// movingFiles implements mover.Files: the steps of a move that need a file's lock or a transaction.
type movingFiles struct{ ss *session }

var _ mover.Files = movingFiles{}

func (f movingFiles) Retain(ino uint64) (release func()) {
	n := f.ss.nodes.get(ino)
	return func() { f.ss.nodes.put(n) }
}

func (f movingFiles) Commit(events table.Events) error {
	t := f.ss.newTx()
	defer t.done()
	t.op.Sections.Append(wal.SectionPool, events)
	_, err := t.hand(0, 0)
	return err
}

// ifMovable calls step with the file locked, unless the file is gone or must stay as it is. An optional move also skips a
// file that an absent mount has locked.
func (f movingFiles) ifMovable(ctx context.Context, u use, step func(n *node, in *layout.Inode) error) error {
	skips := f.ss.s.opts.Skips
	maySkip := skips != nil && away.IsOptional(ctx)
	if maySkip && skips.IsSkipped(u.ino) {
		return nil
	}
	err := f.ss.nodes.withInode(ctx, u, func(n *node, in *layout.Inode) error {
		if !in.Movable() {
			return nil
		}
		return step(n, in)
	})
	if maySkip && away.IsDeclined(err) {
		skips.Skip(u.ino)
	}
	if errors.Is(err, errors.KindStale) {
		return nil
	}
	return unlessDeclined(err)
}

func (f movingFiles) Copy(ctx context.Context, piece slot.Owner, rewrite bool) (move *contents.Move, err error) {
	ctx, cancel := progress.WithTimeout(ctx, revokePatience) // writers wait behind a read of a damaged block
	defer cancel()
	err = f.ifMovable(ctx, shared(piece.Ino), func(n *node, in *layout.Inode) (err error) {
		if data, giveBack := f.ss.queue.Lend(piece); data != nil {
			move, err = n.data.BeginMoveOf(ctx, in, piece.Piece, data, giveBack)
		}
		if move == nil && err == nil {
			move, err = n.data.BeginMove(ctx, in, piece.Piece, rewrite)
		}
		return err
	})
	if move == nil {
		return nil, err
	}
	complete := false
	if err == nil {
		complete, err = move.ReadPooled(ctx)
	}
	if !complete {
		move.Close()
		return nil, err
	}
	return move, nil
}

// Adopt does not wait for room in the log, because the queue may be waiting for it. The pool's speed bounds its records.
func (f movingFiles) Adopt(ctx context.Context, moves []*contents.Move, run grants.Run) error {
	return f.ifMovable(ctx, exclusive(moves[0].Ino), func(n *node, in *layout.Inode) error {
		n.limitMemory(f.ss.queue.Durable())
		var logged []*contents.Move
		for _, m := range moves {
			if err := m.Check(ctx, in); err != nil {
				return err
			}
			// A delayed write gets a move of its own, which could not rewrite that write across this adoption.
			if m.Current == 0 || m.Overtaken && f.ss.queue.Delays(m.Owner) {
				continue
			}
			adopted, err := f.adoptInQueue(ctx, n, m, run)
			if err != nil {
				return err
			}
			if !adopted {
				logged = append(logged, m)
			}
		}
		return f.adoptLogged(ctx, n, logged, run)
	})
}

// adoptInQueue lets waiting writes adopt the slot of a checked move, and reports whether they did. Its tx is never
// committed. It only gives the caches the state in which the rewritten queue ends.
func (f movingFiles) adoptInQueue(ctx context.Context, n *node, m *contents.Move, run grants.Run) (bool, error) {
	ss := f.ss
	if ss.queue.Bytes() == 0 || m.Overtaken {
		return false, nil
	}
	t := ss.newTx()
	defer t.done()
	t.adopts = &run
	t.gen = wal.Gen(n.lastGen.Load())
	in := t.edit(n)
	if err := t.blocks.Edit(ctx, &n.data, in).Adopt(m); err != nil {
		return false, err
	}
	t.inodes[0].encoded = t.blocks.Scratch()
	in.EncodeInto(t.inodes[0].encoded)
	if err := t.verify(); err != nil {
		return false, err
	}
	pageAbsent := in.MapPages > n.in.Load().MapPages

	ss.commitMu.Lock() // the record that ends the grant then comes behind the rewritten writes
	defer ss.commitMu.Unlock()
	if err := run.Err(); err != nil {
		return false, err
	}
	if !ss.queue.Rewrite(m.Info, pageAbsent) {
		return false, nil
	}
	t.swap()
	return true, nil
}

// adoptLogged commits the checked moves whose data passes through the log.
func (f movingFiles) adoptLogged(ctx context.Context, n *node, moves []*contents.Move, run grants.Run) error {
	if len(moves) == 0 {
		return nil
	}
	t := f.ss.newTx()
	defer t.done()
	t.adopts = &run
	for _, m := range moves {
		if err := t.blocks.Edit(ctx, &n.data, t.edit(n)).Adopt(m); err != nil {
			return err
		}
	}
	return t.commit(ctx)
}
