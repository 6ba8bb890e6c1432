package contents

import (
	"context"
	"slices"

	"dfs/blockstore/damage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// A pointer is damaged if it fails its own checksum, or if no replica has its page intact. Nothing in such a pointer is
// believed, so its slot stays live until a check finds that nothing points there.

// mapCensus describes a map whose damaged pointers have been cleared.
type mapCensus struct {
	pages, emptied uint64 // the pages that stay, and those that were freed
	pooled, end    uint64 // the blocks in the pointers, and the block after the last of them
	changed        bool
	firstDamaged   uint64 // a block of the file; layout.DataBlocksMax if there is none
}

// ClearDamage makes holes of the pooled blocks behind damaged pointers, and reports whether the map changed. It refuses
// with KindCorrupt to touch a block below keep. No record that changes the file may be pending, and File.Reset must
// follow the commit.
func (e Edit) ClearDamage(keep uint64) (changed bool, err error) {
	m, err := e.c.clearDamage(e.ctx, e.f)
	if err != nil || !m.changed || m.pages+m.emptied != e.in.MapPages {
		return false, err
	}
	if m.firstDamaged < keep {
		return false, errors.New(errors.KindCorrupt, "the map of inode %d is damaged; run dfs fsck", e.f.ino)
	}
	e.in.Blocks = e.in.Blocks - m.emptied - e.in.Pooled + m.pooled
	e.in.Pooled, e.in.MapPages = m.pooled, m.pages
	if m.pages == 0 {
		e.in.Flags &^= layout.FlagMapped
	}
	return true, nil
}

// clearDamage reads all of f's map from the store.
func (c *Changes) clearDamage(ctx context.Context, f *File) (m mapCensus, err error) {
	m.firstDamaged = layout.DataBlocksMax
	pages := slices.Collect(slices.Chunk(make([]byte, ReadRun*blockSize), blockSize))
	ctx = damage.Report(ctx)
	for first := uint64(filemap.Base); ; first += ReadRun {
		if first, err = f.nextPage(ctx, first); err != nil || !filemap.IsPage(first) {
			return m, err
		}
		run := f.span(first, first+ReadRun)
		present, err := f.ss.Presence(ctx, f.ino, run)
		if err != nil {
			return m, err
		}
		together := f.ss.ReadInto(ctx, f.ino, []wal.Span{run}, pages)
		for at := range filemap.Pages(run, present) {
			page, err := pages[at.Block-first], together
			if errors.Is(err, errors.KindCorrupt) {
				err = f.ss.ReadInto(ctx, f.ino, []wal.Span{at.Span()}, [][]byte{page})
			}
			if errors.Is(err, errors.KindCorrupt) {
				m.firstDamaged = min(m.firstDamaged, at.Covered().Block)
				clear(page)
			} else if err != nil {
				return m, err
			}
			if err := c.clearPage(at, page, &m); err != nil {
				return m, err
			}
		}
	}
}

// clearPage clears the damaged pointers of a stored page, and counts the others.
func (c *Changes) clearPage(at filemap.PageAddr, stored []byte, m *mapCensus) error {
	b := overlayBlock{addr: at.Addr, data: slices.Clone(stored), meta: true}
	for e, err := range at.Entries(stored) {
		if errors.Is(err, errors.KindCorrupt) {
			filemap.Set(b.data, e.Owner, filemap.Pointer{})
			m.firstDamaged = min(m.firstDamaged, e.Owner.Piece*slot.PieceBlocks)
		} else if err != nil {
			return err
		}
		for from, to := range runsOf(e.Owner.Piece, e.Present()) {
			m.pooled += to - from
			m.end = to
		}
	}
	b.freed = emptyPage(b.data)
	if b.freed {
		m.emptied++
	} else {
		m.pages++
	}
	if b.freed || !slices.Equal(b.data, stored) {
		b.old = slices.Clone(stored)
		c.blocks = append(c.blocks, b)
		m.changed = true
	}
	return nil
}

// emptiesDamagedMap reports whether a truncation to size 0 meets damage, which only a truncation in steps can clear.
// It tries the change on a copy. The real change then finds the pages cached.
func (e Edit) emptiesDamagedMap() bool {
	if e.in.Size > 0 || e.in.MapPages == 0 {
		return false
	}
	var trial Changes
	defer trial.Reset(e.f.cache)
	return errors.Is(trial.Edit(e.ctx, e.f, new(*e.in)).unmap(0, layout.DataBlocksMax), errors.KindCorrupt)
}
