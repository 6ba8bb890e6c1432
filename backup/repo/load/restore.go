package load

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/backup/restore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

const (
	// batchEntries is how much of the index is sorted by pack at a time.
	batchEntries = 1 << 17
	// gapBytesMax is the most outdated data that a request reads over, to save another request.
	gapBytesMax = 256 << 10
	// rangesAhead bounds the ranges that are being fetched or wait for their turn.
	rangesAhead = 4
)

// Restoration feeds one backup to restore.Run. Lost blocks become zeros, and ReportLosses names their files.
type Restoration struct {
	reader *Reader
	root   *format.Root

	mu           sync.Mutex
	lostFiles    map[uint64]bool
	lostSpans    map[wal.Span]bool // of the entries of lost frames
	lostMetadata error             // the first such loss
}

// Restoration checks the key and the superblock, so that an unusable backup changes nothing.
func (r *Reader) Restoration(ctx context.Context, root *format.Root) (*Restoration, error) {
	lost := map[uint64]bool{}
	for _, s := range root.Skipped {
		lost[s.VDisk] = true
	}
	return &Restoration{reader: r, root: root, lostFiles: lost, lostSpans: map[wal.Span]bool{}}, r.CheckKey(ctx, root)
}

// Source is a restore.Source.
func (r *Restoration) Source(apply func(restore.Backup) error) error {
	return apply(restore.Backup{Header: r.root.Header, Frames: r.frames, IsLost: r.isLost, LeftOut: r.root.LeftOut})
}

// request is the entries whose frames one range holds, by offset. Entries of zeros form requests without a range.
type request struct {
	entries []format.Entry
	fetched packRange
}

func (r *Restoration) frames(ctx context.Context, emit func(restore.Frame) error) error {
	ahead := make(chan struct{}, rangesAhead)
	return flow.Pipeline(ctx, func(ctx context.Context, next func(request) error) error {
		return r.plan(ctx, func(q request) error {
			select {
			case ahead <- struct{}{}:
				return next(q)
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}, func(ctx context.Context, q request) (_ request, err error) {
		if first, last := q.entries[0], q.entries[len(q.entries)-1].Frame; !first.Zeros() {
			q.fetched, err = r.reader.fetch(ctx, first.Frame, int64(last.Offset+last.Length-first.Frame.Offset))
		}
		return q, err
	}, func(_ context.Context, q request) error {
		defer func() { <-ahead }()
		sameFrame := func(first, _, next format.Frame) bool { return first == next }
		return eachRun(q.entries, sameFrame, func(entries []format.Entry) error {
			return emit(func(ctx context.Context) ([]archive.Extent, error) { return r.extents(ctx, entries, q.fetched) })
		})
	})
}

// plan reads the index in batches.
func (r *Restoration) plan(ctx context.Context, emit func(request) error) error {
	var batch []format.Entry
	err := flow.Pipeline(ctx, flow.Each(r.root.Parts), func(ctx context.Context, p format.Part) ([]format.Entry, error) {
		entries, err := r.reader.repo.Part(ctx, p)
		if errors.Is(err, errors.KindCorrupt) {
			r.lose(err, nil)
			return nil, nil
		}
		return entries, err
	}, func(_ context.Context, entries []format.Entry) (err error) {
		if batch = append(batch, entries...); len(batch) >= batchEntries {
			err, batch = planBatch(batch, emit), nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return planBatch(batch, emit)
}

// planBatch takes the packs in the order of their first use, so that files arrive mostly in order.
func planBatch(entries []format.Entry, emit func(request) error) error {
	rank := map[format.ID]int{}
	for i, e := range slices.Backward(entries) {
		rank[e.Frame.Pack] = i
	}
	slices.SortFunc(entries, func(a, b format.Entry) int {
		if a.Frame.Pack != b.Frame.Pack {
			return cmp.Compare(rank[a.Frame.Pack], rank[b.Frame.Pack])
		}
		return cmp.Or(cmp.Compare(a.Frame.Offset, b.Frame.Offset), archive.Compare(a.First(), b.First()))
	})
	return eachRun(entries, func(first, last, next format.Frame) bool {
		return next.Pack == first.Pack && next.Offset <= last.Offset+last.Length+gapBytesMax &&
			next.Offset+next.Length-first.Offset <= rangeBytes
	}, func(run []format.Entry) error { return emit(request{entries: run}) })
}

// eachRun splits entries wherever joins refuses the next frame.
func eachRun(entries []format.Entry, joins func(first, last, next format.Frame) bool,
	f func([]format.Entry) error,
) error {
	for len(entries) > 0 {
		n := 1
		for n < len(entries) && joins(entries[0].Frame, entries[n-1].Frame, entries[n].Frame) {
			n++
		}
		if err := f(entries[:n]); err != nil {
			return err
		}
		entries = entries[n:]
	}
	return nil
}

// extents returns the blocks of entries that share a frame.
func (r *Restoration) extents(ctx context.Context, entries []format.Entry, in packRange) ([]archive.Extent, error) {
	var out []archive.Extent
	if !entries[0].Zeros() {
		frame, err := r.reader.decode(ctx, r.root.Header, entries[0].Frame, in)
		for i := 0; err == nil && i < len(entries); i++ {
			out, err = appendClipped(out, frame, entries[i])
		}
		if !errors.Is(err, errors.KindCorrupt) {
			return out, err
		}
		r.lose(err, entries)
	}
	for _, e := range entries {
		out = append(out, archive.Extent{Kind: archive.Zero, Span: e.Span})
	}
	return out, nil
}
