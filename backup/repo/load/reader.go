// Package load reads backups from a repository: single blocks for extracting and browsing, and everything for a
// restore. It falls back to second copies. What has no intact copy gives KindCorrupt, and costs nothing else.
// So do the contents of a file that is left out; that error has leaveout.Err.
package load

import (
	"context"
	"iter"
	"slices"
	"sort"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/lru"
	"dfs/internal/vocab/leaveout"
	"dfs/wal"
)

const (
	rangeBytes       = 8 << 20 // the most that one request fetches
	cachedEntries    = 1 << 18
	cachedFrameBytes = 32 << 20
	cachedRangeBytes = 32 << 20
	guessLength      = 0 // in place of the length of a request
)

// Reader has the caches for all backups of a repository. It is safe for concurrent use.
type Reader struct {
	repo    *repo.Repository
	decoder *archive.Decoder

	turn   chan struct{} // guards the caches; held during a fetch, so that no frame is fetched twice
	parts  lru.Cache[format.ID, []format.Entry]
	frames lru.Cache[format.Frame, []archive.Extent]
	ranges []packRange // the last one of each pack, oldest first
}

// NewReader returns a Reader with empty caches.
func NewReader(r *repo.Repository, d *archive.Decoder) *Reader {
	reader := &Reader{repo: r, decoder: d, turn: make(chan struct{}, 1)}
	reader.parts.Limit, reader.frames.Limit = cachedEntries, cachedFrameBytes
	return reader
}

// CheckKey decodes a backup's superblock. A missing or wrong key gives KindAccess.
func (r *Reader) CheckKey(ctx context.Context, root *format.Root) error {
	return r.Image(root)(ctx, wal.Span{VDisk: layout.SuperVDisk, Count: 1}, func(archive.Extent) error { return nil })
}

// Image returns the blocks of a backup.
func (r *Reader) Image(root *format.Root) fsimage.Extents {
	return r.image(root, func(context.Context, format.Entry, wal.Span) int64 { return guessLength })
}

// image asks lengthFor how many bytes to fetch if the frame of an entry of span is not at hand.
func (r *Reader) image(root *format.Root, lengthFor func(context.Context, format.Entry, wal.Span) int64) fsimage.Extents {
	return func(ctx context.Context, span wal.Span, f func(archive.Extent) error) error {
		for e, err := range r.Entries(ctx, root, span) {
			extent := archive.Extent{Kind: archive.Zero, Span: e.Span}
			pieces := []archive.Extent{extent}
			if err == nil && !e.Zeros() {
				if pieces, err = r.frame(ctx, root.Header, e.Frame, lengthFor(ctx, e, span)); err == nil {
					pieces, err = appendClipped(nil, pieces, e)
				}
			}
			for ; err == nil && len(pieces) > 0; pieces = pieces[1:] {
				err = f(pieces[0])
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// Entries yields the index of a span, clipped to the span. An error is the last element.
func (r *Reader) Entries(ctx context.Context, root *format.Root, span wal.Span) iter.Seq2[format.Entry, error] {
	first, end := format.Entry{Span: span}.First(), format.Entry{Span: span}.End()
	return func(yield func(format.Entry, error) bool) {
		if span.Count > 0 && root.LeftOut.Lacks(span) {
			yield(format.Entry{}, errors.New(errors.KindCorrupt, "%w", leaveout.Err))
			return
		}
		if span.Count > 0 && root.Skips(span) {
			yield(format.Entry{}, errors.New(errors.KindCorrupt,
				"the backup is incomplete: the cluster could not read this data"))
			return
		}
		parts := root.Parts
		after := sort.Search(len(parts), func(i int) bool { return archive.Compare(parts[i].First, first) > 0 })
		for _, part := range parts[max(after-1, 0):] {
			if span.Count == 0 || archive.Compare(part.First, end) >= 0 {
				return
			}
			entries, err := r.part(ctx, part)
			if err != nil {
				yield(format.Entry{}, err)
				return
			}
			skip := sort.Search(len(entries), func(i int) bool { return archive.Compare(entries[i].End(), first) > 0 })
			for _, e := range entries[skip:] {
				if archive.Compare(e.First(), end) >= 0 {
					return
				}
				from, to := max(e.Block, first.Block), min(e.End().Block, end.Block)
				if e.Block, e.Count = from, to-from; !yield(e, nil) {
					return
				}
			}
		}
	}
}

// cached looks a value up, or loads it along with its cost.
func cached[K comparable, V any](ctx context.Context, r *Reader, c *lru.Cache[K, V], key K,
	load func() (V, int, error),
) (value V, _ error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return value, ctx.Err()
	}
	if value, ok := c.Get(key); ok {
		return value, nil
	}
	value, cost, err := load()
	if err == nil {
		c.Put(key, value, cost)
	}
	return value, err
}

func (r *Reader) part(ctx context.Context, p format.Part) ([]format.Entry, error) {
	return cached(ctx, r, &r.parts, p.ID, func() ([]format.Entry, int, error) {
		entries, err := r.repo.Part(ctx, p)
		return entries, len(entries), err
	})
}

func (r *Reader) frame(ctx context.Context, h archive.Header, f format.Frame, length int64) ([]archive.Extent, error) {
	return cached(ctx, r, &r.frames, f, func() (extents []archive.Extent, cost int, _ error) {
		around, err := r.readAhead(ctx, f, length)
		if err == nil {
			extents, err = r.decode(ctx, h, f, around)
		}
		return extents, int(f.Blocks) * wal.BlockSize, err
	})
}

// readAhead returns a range with the frame. With guessLength, the ranges grow while a pack is read in order.
func (r *Reader) readAhead(ctx context.Context, f format.Frame, wanted int64) (packRange, error) {
	const rangesMax = 64
	length := max(wanted, int64(f.Length))
	if i := slices.IndexFunc(r.ranges, func(p packRange) bool { return p.pack == f.Pack }); i >= 0 {
		last := r.ranges[i]
		if last.payload(f) != nil {
			return last, nil
		}
		if wanted == guessLength && f.Offset > last.offset && int(f.Offset-last.offset) <= len(last.bytes) {
			length = max(length, min(4*int64(len(last.bytes)), rangeBytes))
		}
		r.ranges = slices.Delete(r.ranges, i, i+1)
	}
	fetched, err := r.fetch(ctx, f, length)
	r.ranges = append(r.ranges, fetched)
	size := 0
	for i, p := range slices.Backward(r.ranges) {
		if size += max(len(p.bytes), cachedRangeBytes/rangesMax); size > cachedRangeBytes {
			r.ranges = slices.Delete(r.ranges, 0, i+1)
			break
		}
	}
	return fetched, err
}
