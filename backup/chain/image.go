package chain

import (
	"context"
	stderrors "errors"
	"math"
	"os"
	"slices"
	"sort"

	"dfs/backup/archive"
	"dfs/backup/extract"
	"dfs/fs/fsimage"
	"dfs/internal/base/flow"
	"dfs/internal/base/lru"
	"dfs/wal"
)

// The extent lists of frames are cached apart from their data, because a lookup consults a frame of every newer backup
// before it reaches the one that has the block.
const (
	listCacheBytes = 24 << 20
	dataCacheBytes = 32 << 20
	extentCost     = 64 // bytes of an archive.Extent in memory
)

// image is the store that a chain restores, read in place. It is not safe for concurrent use.
type image struct {
	links   []*link // newest first
	decoder *archive.Decoder
	lists   lru.Cache[frameKey, []archive.Extent] // without data
	frames  lru.Cache[frameKey, []archive.Extent]
}

// link is one open backup of the chain.
type link struct {
	file    *os.File
	archive *archive.File
	// place is the result of Find for every address between from and place.Last.
	place archive.Place
	from  wal.Addr
	valid bool
}

type frameKey struct {
	link  *link
	place archive.Place
}

// Extract is extract.Run on a chain.
func Extract(ctx context.Context, chain []*Entry, d *archive.Decoder, source, dest string, report flow.Reporter,
) (extract.Result, error) {
	im, err := openImage(chain, d)
	if err != nil {
		return extract.Result{}, err
	}
	defer im.close()
	return extract.Run(ctx, im.each, source, dest, report)
}

// OpenImage returns the blocks of a chain, which are readable until done.
func OpenImage(chain []*Entry, d *archive.Decoder) (_ fsimage.Extents, done func(), _ error) {
	im, err := openImage(chain, d)
	if err != nil {
		return nil, nil, err
	}
	return im.each, im.close, nil
}

func openImage(chain []*Entry, d *archive.Decoder) (*image, error) {
	im := &image{decoder: d}
	im.lists.Limit, im.frames.Limit = listCacheBytes, dataCacheBytes
	for _, e := range slices.Backward(chain) {
		f, size, err := openRegular(e.Path)
		if err == nil {
			l := &link{file: f}
			im.links = append(im.links, l)
			l.archive, err = archive.OpenFile(f, size)
		}
		if err != nil {
			im.close()
			return nil, inFile(e.Path, err)
		}
	}
	return im, nil
}

func (im *image) close() {
	for _, l := range im.links {
		_ = l.file.Close() // only read
	}
}

// each calls f for the runs of present blocks in span, in order.
func (im *image) each(ctx context.Context, span wal.Span, f func(archive.Extent) error) error {
	for span.Count > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		e, err := im.firstRun(span)
		if err == nil && e.Kind != archive.Trim {
			err = f(e)
		}
		if err != nil {
			return err
		}
		span.Block, span.Count = span.Block+e.Count, span.Count-e.Count
	}
	return nil
}

// firstRun returns a run of one kind that starts where span starts.
func (im *image) firstRun(span wal.Span) (archive.Extent, error) {
	run := archive.Extent{Kind: archive.Trim, Span: span}
	for _, l := range im.links {
		e, err := im.nextExtent(l, run.First())
		switch {
		case err != nil:
			return run, inFile(l.file.Name(), err)
		case e.VDisk != run.VDisk:
		case e.Block > run.Block:
			run.Count = min(run.Count, e.Block-run.Block)
		default:
			skip := run.Block - e.Block
			return e.Slice(skip, min(run.Count, e.Count-skip)), nil
		}
	}
	return run, nil
}

// nextExtent returns the first extent of l that ends at or after a. Of an extent that starts after a, only the start is
// valid.
func (im *image) nextExtent(l *link, a wal.Addr) (archive.Extent, error) {
	if !l.valid || archive.Compare(a, l.from) < 0 || archive.Compare(a, l.place.Last) > 0 {
		place, err := l.archive.Find(a)
		if stderrors.Is(err, archive.ErrPastEnd) {
			end := wal.Addr{VDisk: math.MaxUint64, Block: math.MaxUint64}
			place = archive.Place{First: end, Last: end}
		} else if err != nil {
			return archive.Extent{}, err
		}
		l.place, l.from, l.valid = place, slices.MinFunc([]wal.Addr{a, place.First}, archive.Compare), true
	}
	if archive.Compare(a, l.place.First) < 0 {
		return archive.Extent{VDisk: l.place.First.VDisk, Block: l.place.First.Block}, nil
	}
	if list, ok := im.lists.Get(frameKey{l, l.place}); ok {
		if e := extentAt(list, a); e.Kind != archive.Data || archive.Compare(a, e.First()) < 0 {
			return e, nil
		}
	}
	extents, err := im.frame(l)
	if err != nil {
		return archive.Extent{}, err
	}
	return extentAt(extents, a), nil
}

// extentAt returns the first extent that ends at or after a. There must be one.
func extentAt(extents []archive.Extent, a wal.Addr) archive.Extent {
	return extents[sort.Search(len(extents), func(i int) bool { return archive.Compare(extents[i].Last(), a) >= 0 })]
}

// frame returns the extents at l.place.
func (im *image) frame(l *link) ([]archive.Extent, error) {
	key := frameKey{l, l.place}
	if extents, ok := im.frames.Get(key); ok {
		return extents, nil
	}
	f, err := l.archive.Read(l.place)
	if err != nil {
		return nil, err
	}
	extents, err := im.decoder.Decode(l.archive.Header, f)
	if err != nil {
		return nil, err
	}
	list, dataBytes := slices.Clone(extents), 0
	for i := range list {
		dataBytes += len(list[i].Data)
		list[i].Data = nil
	}
	im.lists.Put(key, list, (len(list)+2)*extentCost)
	im.frames.Put(key, extents, (len(list)+2)*extentCost+dataBytes)
	return extents, nil
}
