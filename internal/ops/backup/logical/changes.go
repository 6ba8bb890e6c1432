package logical

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// Changes calls f, in order, for each chunk after the given one whose blocks may differ between two views. A from of 0
// is the empty store.
//
// The store shows a move to the pool as a trim, and a hole in a pooled piece not at all. So its changes are merged with
// a comparison of both views' pointers. A piece that got a new slot counts as written. Healing changes no pointer.
func (s Store) Changes(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID,
	f func(blockstore.Change) error,
) error {
	if s.Pool == nil {
		return s.StoredChanges(ctx, from, to, after, func(c blockstore.Change) error {
			if IsMap(c.Span()) {
				return errors.New(errors.KindAgain, "the pool was enabled while this command ran; run it again")
			}
			return f(c)
		})
	}
	m := merger{stored: cursor{reader: s.Reader, from: from, to: to, after: after}, yield: f}
	m.stored.wanted = func(span wal.Span) bool { return !IsMap(span) }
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

// merger is one call of Changes on a cluster with a pool.
type merger struct {
	stored cursor
	after  blockstore.ChunkID
	yield  func(blockstore.Change) error
}

// page yields all changes up to the end of the blocks that a changed map page covers.
func (m *merger) page(ctx context.Context, old, now *Page) error {
	first := now.Owner(0).Piece * slot.PieceBlocks
	id := blockstore.ChunkOf(wal.Addr{VDisk: now.VDisk, Block: first})
	if err := m.stored.each(ctx, &id, m.yield); err != nil {
		return err
	}
	for ; id.Span().Block < first+filemap.PageBlocks; id.Chunk++ {
		c, next := blockstore.Change{ChunkID: id}, blockstore.ChunkID{VDisk: id.VDisk, Chunk: id.Chunk + 1}
		err := m.stored.each(ctx, &next, func(stored blockstore.Change) error {
			c = stored
			return nil
		})
		if err == nil && id.Compare(m.after) > 0 {
			err = m.merge(c, old, now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// merge yields the store's change of a chunk together with the change of its pointers, unless nothing differs.
func (m *merger) merge(c blockstore.Change, old, now *Page) error {
	span := c.Span()
	written, trimmed := make([]byte, span.Count/8), make([]byte, span.Count/8)
	copy(written, c.Written)
	copy(trimmed, c.Trimmed)
	var changed byte
	for i := range written {
		a := wal.Addr{VDisk: span.VDisk, Block: span.Block + 8*uint64(i)}
		was, is, shift := old.Of(PieceAt(a)), now.Of(PieceAt(a)), a.Block%slot.PieceBlocks
		same := was.Zeros & is.Zeros
		if was.Ref == is.Ref {
			same |= was.Mask & is.Mask
		}
		written[i] |= byte(is.Present() &^ same >> shift)
		trimmed[i] = (trimmed[i] | byte(was.Present()>>shift)) &^ (written[i] | byte(is.Present()>>shift))
		changed |= written[i] | trimmed[i]
	}
	if changed == 0 {
		return nil
	}
	return m.yield(blockstore.Change{ChunkID: c.ChunkID, Written: written, Trimmed: trimmed})
}
