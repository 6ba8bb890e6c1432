package save

import (
	"context"
	stderrors "errors"
	"iter"
	"slices"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/wal"
)

// staleSpans returns the whole chunks for which the base and the changes do not add up to the new backup. They are
// what the base has skipped, and the files that only one of the two backups leaves out.
func staleSpans(base *format.Root, now archive.LeftOut) []wal.Span {
	stale := slices.Clone(base.Skipped)
	for _, list := range []archive.LeftOut{base.LeftOut, now} {
		for _, ino := range list.Inodes {
			if base.LeftOut.Has(ino) != now.Has(ino) {
				stale = append(stale, wal.Span{VDisk: ino, Count: layout.DataBlocksMax})
			}
		}
	}
	return wholeChunks(stale)
}

var errEnough = stderrors.New("no more changes are needed")

// listStale yields all that the snapshot has in the stale spans, changed or not, and goes on behind them. One
// listing serves them all.
func (m *merger) listStale(ctx context.Context) iter.Seq2[blockstore.Change, error] {
	return func(yield func(blockstore.Change, error) bool) {
		store, stale := m.store, m.stale
		_, last := chunksOf(stale[len(stale)-1])
		store.Wanted = func(s wal.Span) bool {
			first, _ := chunksOf(s)
			endsListing := first.Compare(last) > 0
			return (endsListing || format.Overlaps(stale, s)) && !m.leftOut.Lacks(s)
		}
		first, _ := chunksOf(stale[0])
		err := store.Changes(ctx, 0, m.view, chunkBefore(first), func(c blockstore.Change) error {
			if !yield(c, nil) {
				return errEnough
			}
			return nil
		})
		if err != nil && !stderrors.Is(err, errEnough) {
			yield(blockstore.Change{}, err)
		}
	}
}

// replaceStale handles the stale spans that begin in a chunk or before it.
func (m *merger) replaceStale(ctx context.Context, through blockstore.ChunkID) error {
	for ; len(m.stale) > 0; m.stale = m.stale[1:] {
		if first, _ := chunksOf(m.stale[0]); first.Compare(through) > 0 {
			break
		}
		if err := m.replace(ctx, m.stale[0]); err != nil {
			return err
		}
	}
	return nil
}

// replace drops a stale span from the index, and reads it anew unless it is left out.
func (m *merger) replace(ctx context.Context, s wal.Span) error {
	if err := m.discard(ctx, format.Entry{Span: s}); err != nil || m.leftOut.Lacks(s) {
		return err
	}
	_, m.lastReplaced = chunksOf(s)
	for {
		if m.ahead == nil {
			c, err, more := m.nextStale()
			if !more || err != nil {
				return err
			}
			m.ahead = &c
		}
		if m.ahead.Compare(m.lastReplaced) > 0 {
			return nil
		}
		if err := m.apply(ctx, *m.ahead); err != nil {
			return err
		}
		m.ahead = nil
	}
}
