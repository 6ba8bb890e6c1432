package fs

import (
	"context"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/direct"
	"dfs/fs/internal/mover"
	"dfs/fs/internal/space"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/grants"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// directHost connects package direct to a session.
type directHost struct{ spaceSource }

func (h directHost) Move(ctx context.Context, pieces []slot.Owner) error {
	return h.ss.mover.MoveHeld(ctx, pieces)
}

// DirectWrites is for dfs's own use. It describes the live session's writes to the pool.
func (s *Server) DirectWrites() direct.Stats {
	if ss := s.cur.Load(); ss != nil {
		return ss.queue.Stats()
	}
	return direct.Stats{}
}

// streams reports whether a write should wait for the pool. It must be large, or continue a run without an fsync.
// An overwrite must be part of a run of a whole piece, because a move copies whole pieces.
func (ss *session) streams(n *node, w mover.Write) bool {
	if w.Ino == 0 || !w.Streams() || !ss.mover.Writable() {
		return false
	}
	if w.Off != n.hints.tail.Load() || wal.Gen(n.lastGen.Load()) <= ss.be.Log.Durable() {
		n.hints.runStart.Store(w.Off)
	}
	run := w.End - min(w.Off, n.hints.runStart.Load())
	return (run >= slot.PieceBytes || w.Fresh && run >= filemap.FileBytesMin) && !n.kernel.Revoking() && ss.queue.Accepts()
}

// stream is the part of a tx that writes to one piece for a stream.
type stream struct {
	direct.Write
	movable mover.Write
}

// streamStep describes the bytes [off, end) of the write w.
func streamStep(ctx context.Context, n *node, w mover.Write, off, end uint64) (stream, error) {
	p, err := n.data.Pointer(ctx, off/slot.PieceBytes)
	w.Off, w.End = off, end
	return stream{direct.Write{Streams: true, EndsPiece: end%slot.PieceBytes == 0, Pointer: p}, w}, err
}

// submit commits the assembled operation, under commitMu. Its space is settled when it reaches the log.
func (t *tx) submit(taken int64) (wal.Gen, error) {
	ss, overwrite, movable := t.ss, t.overwrite, t.stream.movable
	if !t.stream.Streams && ss.queue.Bytes() == 0 {
		gen, err := ss.be.Log.Commit(&t.op)
		if err == nil {
			ss.settleSpace(ss.queue.LastSent(), &t.op, taken, overwrite)
		}
		return gen, err
	}
	op := direct.Operation{Op: t.op, Write: t.stream.Write, Sent: func(gen wal.Gen, op *wal.Op, pooled bool) {
		if ss.settleSpace(gen, op, taken, overwrite); movable.Ino != 0 && !pooled {
			ss.mover.Wrote(movable)
		}
	}}
	for _, ti := range t.inodes {
		if ti.new.IsRegular() {
			f := direct.File{Effect: t.blocks.Effect(&ti.n.data), New: *ti.new, Whole: ti.old == nil || ti.freed}
			if ti.old != nil {
				f.Old = *ti.old
			}
			op.Files = append(op.Files, f)
		}
	}
	return ss.queue.Add(op)
}

// settleSpace accounts for an operation in a generation of the log behind the queue.
func (ss *session) settleSpace(gen wal.Gen, op *wal.Op, taken int64, overwrite space.Overwrite) {
	reserved := ss.blocks.Committed(gen, op.AllocDelta, taken)
	ss.overwrites.Committed(gen, overwrite, op.BlocksWritten()-reserved)
}

// adoptInQueue lets waiting writes adopt the slot of a current move, and reports whether they did.
func (f movingFile) adoptInQueue(ctx context.Context, m *contents.Move, run grants.Run) (bool, error) {
	ss := f.ss
	if ss.queue.Bytes() == 0 {
		return false, nil
	}
	t := ss.newTx()
	defer t.done()
	t.adopts, t.gen = &run, wal.Gen(f.n.lastGen.Load())
	in := t.edit(f.n)
	if err := t.blocks.Edit(ctx, &f.n.data, in).Adopt(m); err != nil {
		return false, err
	}
	ss.commitMu.Lock()
	defer ss.commitMu.Unlock()
	if err := run.Err(); err != nil || !ss.queue.Rewrite(m.Info, in.MapPages > f.n.in.Load().MapPages) {
		return false, err
	}
	t.swap()
	return true, nil
}

// drain is Log.Flush for a caller that holds no inode's lock, so that waiting data can still go to the pool.
func (ss *session) drain(ctx context.Context, gen wal.Gen) error {
	gen, err := ss.queue.Drain(ctx, gen)
	if err != nil {
		return err
	}
	return ss.be.Log.Flush(ctx, gen)
}
