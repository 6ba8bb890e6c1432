package logical

import (
	"context"
	"math"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/wal"
)

// Changes calls f, in order, for each chunk after the given one whose blocks may differ between two views. A from of 0
// is the empty store.
//
// The store shows a move to the pool as a trim, and a hole in a pooled piece not at all. So its changes are merged with
// a comparison of both views' pointers. Where a piece has changed its slot, the bytes are compared too. Healing changes
// no pointer.
func (s Store) Changes(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID,
	f func(blockstore.Change) error,
) error {
	if s.Pool == nil {
		return s.StoredChanges(ctx, from, to, after, func(c blockstore.Change) error {
			if IsMap(c.Span()) {
				return errors.New(errors.KindAgain, "the pool was enabled while this command ran; run it again")
			}
			if !s.wants(c.Span()) {
				return nil
			}
			return f(c)
		})
	}
	m := merger{stored: cursor{reader: s.Reader, from: from, to: to, after: after}, yield: f, store: s}
	m.stored.wanted = func(span wal.Span) bool { return !IsMap(span) && s.wants(span) }
	if after != nil {
		m.after = *after
	}
	// A file's map lies behind its contents, so a second listing runs ahead of the first.
	err := s.MapChanges(ctx, from, to, m.after.VDisk, func(old, now *Page) error { return m.page(ctx, old, now) })
	if err != nil {
		return err
	}
	return m.stored.each(ctx, nil, f)
}

// StoredChanges is Changes for the store's own blocks, map pages included.
func (s Store) StoredChanges(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID,
	f func(blockstore.Change) error,
) error {
	c := cursor{reader: s.Reader, from: from, to: to, after: after}
	return c.each(ctx, nil, f)
}

// InodeChanges is StoredChanges for the inode table alone.
func (s Store) InodeChanges(ctx context.Context, from, to blockstore.View, f func(blockstore.Change) error) error {
	beforeTable := &blockstore.ChunkID{VDisk: layout.TableVDiskBit - 1, Chunk: math.MaxUint64}
	return s.StoredChanges(ctx, from, to, beforeTable, f)
}

// InodesIn returns the inodes whose blocks in span have their bit set, in order.
func InodesIn(span wal.Span, bitmap []byte) (inos []uint64) {
	for i := range span.Count {
		if ino, ok := layout.InodeAt(wal.Addr{VDisk: span.VDisk, Block: span.Block + i}); ok && HasBit(bitmap, i) {
			inos = append(inos, ino)
		}
	}
	return inos
}

// merger is one call of Changes on a cluster with a pool.
type merger struct {
	stored cursor
	after  blockstore.ChunkID
	yield  func(blockstore.Change) error
	store  Store
	// comparisonFailed makes all further moved blocks count as written. A backup must not depend on a disk that has
	// only old data, or wait for it again and again.
	comparisonFailed bool
}

// page yields all changes up to the end of the blocks that a changed map page covers.
func (m *merger) page(ctx context.Context, old, now *Page) error {
	covered := now.Covered()
	id := blockstore.ChunkOf(wal.Addr{VDisk: now.VDisk, Block: covered.Block})
	if err := m.stored.each(ctx, &id, m.yield); err != nil {
		return err
	}
	var changes []chunkChange
	for ; id.Span().Block < covered.Block+covered.Count; id.Chunk++ {
		c, next := blockstore.Change{ChunkID: id}, blockstore.ChunkID{VDisk: id.VDisk, Chunk: id.Chunk + 1}
		err := m.stored.each(ctx, &next, func(stored blockstore.Change) error {
			c = stored
			return nil
		})
		if err != nil {
			return err
		}
		if id.Compare(m.after) > 0 && m.store.wants(id.Span()) {
			changes = append(changes, merge(c, old, now))
		}
	}
	if !m.comparisonFailed {
		m.comparisonFailed = m.store.dropMoves(ctx, m.stored.from, m.stored.to, changes) != nil
	}
	for _, c := range changes {
		if anyBit(c.Written) || anyBit(c.Trimmed) {
			if err := m.yield(c.Change); err != nil {
				return err
			}
		}
		if err := m.skipUnknown(c.Span(), now); err != nil {
			return err
		}
	}
	return nil
}

// merge returns the store's change of a chunk together with the change of its pointers.
func merge(c blockstore.Change, old, now *Page) chunkChange {
	span := c.Span()
	written, trimmed := make([]byte, span.Count/8), make([]byte, span.Count/8)
	copy(written, c.Written)
	copy(trimmed, c.Trimmed)
	moved := make([]byte, len(written))
	for i := range written {
		a := wal.Addr{VDisk: span.VDisk, Block: span.Block + 8*uint64(i)}
		was, is, shift := old.Of(PieceAt(a)), now.Of(PieceAt(a)), a.Block%slot.PieceBlocks
		same := was.Zeros & is.Zeros
		if was.Ref == is.Ref {
			same |= was.Mask & is.Mask
		}
		before := was.Present() | old.unknown[PieceAt(a)]
		same &^= old.unknown[PieceAt(a)] | now.unknown[PieceAt(a)]
		written[i] |= byte(is.Present() &^ same >> shift)
		if was.Ref != is.Ref {
			moved[i] = written[i] & (trimmed[i] | byte(was.Mask>>shift))
		}
		trimmed[i] = (trimmed[i] | byte(before>>shift)) &^ (written[i] | byte(is.Present()>>shift))
	}
	return chunkChange{blockstore.Change{ChunkID: c.ChunkID, Written: written, Trimmed: trimmed}, moved}
}

// skipUnknown reports the pieces of a chunk whose pointers are damaged.
func (m *merger) skipUnknown(chunk wal.Span, now *Page) error {
	for block := chunk.Block; block < chunk.Block+chunk.Count; block += slot.PieceBlocks {
		if piece := PieceAt(wal.Addr{VDisk: chunk.VDisk, Block: block}); now.unknown[piece] != 0 {
			if err := m.store.skip(pieceSpan(piece)); err != nil {
				return err
			}
		}
	}
	return nil
}
