package fs

import (
	"context"

	"dfs/fs/internal/direct"
	"dfs/fs/internal/mover"
	"dfs/pool/slot"
	"dfs/wal"
)

// Package direct describes a bulk write. This file prepares its steps for tx.submit, and move.go has the calls from the mover.

// DirectWrites describes the live session's writes to the pool.
func (s *Server) DirectWrites() direct.Stats {
	if ss := s.cur.Load(); ss != nil {
		return ss.queue.Stats()
	}
	return direct.Stats{}
}

// streamStep describes the bytes [off, end) of the write w, which lie in one piece.
func streamStep(ctx context.Context, n *node, w mover.Write, off, end uint64) (direct.Write, error) {
	p, err := n.data.Pointer(ctx, off/slot.PieceBytes)
	w.Off, w.End = off, end
	return direct.Write{Streams: true, Movable: w, Pointer: p, NextBy: n.run.NextWriteBy()}, err
}

// regularFiles returns what the operation does to each regular file.
func (t *tx) regularFiles() (files []direct.File) {
	for _, ti := range t.inodes {
		if !ti.new.IsRegular() {
			continue
		}
		f := direct.File{Effect: t.blocks.Effect(&ti.n.data), New: *ti.new, Whole: ti.old == nil || ti.freed}
		if ti.old != nil {
			f.Old = *ti.old
		}
		files = append(files, f)
	}
	return files
}

// drain is queue.Flush for a caller that holds no inode's lock, so that waiting data can still go to the pool.
func (ss *session) drain(ctx context.Context, gen wal.Gen) error {
	gen, err := ss.queue.Drain(ctx, gen)
	if err != nil {
		return err
	}
	return ss.queue.Flush(ctx, gen)
}
