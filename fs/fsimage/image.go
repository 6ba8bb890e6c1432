package fsimage

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// readBlocksMax is the most blocks that one call of Image.Read takes.
const readBlocksMax = 256

// Image is a stored file system. Its fields are all that a source of blocks provides.
type Image struct {
	// Read returns the bytes of each span, with zeros for absent blocks. The spans have at most 256 blocks in all.
	Read func(ctx context.Context, spans []wal.Span) ([][]byte, error)
	// Presence returns a bit for each block that exists, LSB first. It may be nil if nobody looks for holes.
	Presence func(ctx context.Context, span wal.Span) ([]byte, error)
}

// OfStore returns the image that two methods of a block store read, as of log index minIndex or later.
func OfStore(
	read func(context.Context, []wal.Span, uint64) ([]blockstore.ReadResult, uint64, error),
	presence func(context.Context, wal.Span, uint64) ([]byte, uint64, error),
	minIndex uint64,
) Image {
	return Image{
		Read: func(ctx context.Context, spans []wal.Span) ([][]byte, error) {
			results, _, err := read(ctx, spans, minIndex)
			parts := make([][]byte, len(results))
			for i, result := range results {
				parts[i] = result.Data
			}
			return parts, err
		},
		Presence: func(ctx context.Context, span wal.Span) ([]byte, error) {
			bitmap, _, err := presence(ctx, span, minIndex)
			return bitmap, err
		},
	}
}

// OfCluster is OfStore with a timeout for each read, because a client of the cluster retries for ever.
func OfCluster(r blockstore.Reader, minIndex uint64) Image {
	im := OfStore(r.Read, r.Presence, minIndex)
	read := im.Read
	im.Read = func(ctx context.Context, spans []wal.Span) ([][]byte, error) {
		return flow.Fetch(ctx, func(ctx context.Context) ([][]byte, error) { return read(ctx, spans) })
	}
	return im
}

// OfSpans returns the image of a source that reads one span at a time. It has no Presence.
func OfSpans(read func(context.Context, wal.Span) ([]byte, error)) Image {
	return Image{Read: func(ctx context.Context, spans []wal.Span) (_ [][]byte, err error) {
		parts := make([][]byte, len(spans))
		for i, span := range spans {
			if parts[i], err = read(ctx, span); err != nil {
				return nil, err
			}
		}
		return parts, nil
	}}
}

// OfDevice returns the image that the Read method of a local device reads. It has no Presence. Each failure gives
// KindCorrupt, because there is no other replica to ask.
func OfDevice(read func(span wal.Span, dst, present []byte) ([]blockstore.BadBlock, error)) Image {
	return OfSpans(func(_ context.Context, span wal.Span) ([]byte, error) {
		data := make([]byte, span.Count*wal.BlockSize)
		bad, err := read(span, data, make([]byte, (span.Count+7)/8))
		if err != nil {
			return nil, errors.New(errors.KindCorrupt, "the store cannot read it: %v", err)
		}
		if len(bad) > 0 {
			return nil, errors.New(errors.KindCorrupt, "its block in the store is damaged")
		}
		return data, nil
	})
}

// ReadSpan is Read for one span.
func (im Image) ReadSpan(ctx context.Context, span wal.Span) ([]byte, error) {
	parts, err := im.Read(ctx, []wal.Span{span})
	if err != nil {
		return nil, err
	}
	return parts[0], nil
}

// IsUnreadable reports whether an error comes from what is stored, so that a retry would not help.
func IsUnreadable(err error) bool {
	return errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign) || errors.Is(err, errors.KindTooNew)
}

// asDamage turns a decoder's KindForeign into KindCorrupt. A block of a file system has a wrong magic number only
// through damage.
func asDamage(err error) error {
	if errors.Is(err, errors.KindForeign) {
		return errors.New(errors.KindCorrupt, "%w", err)
	}
	return err
}

// Blocks returns the inode's own blocks, for reading only. It reads one at a time.
func (im Image) Blocks(ctx context.Context, in *layout.Inode) layout.Blocks {
	return readOnly(func(block uint64) ([]byte, error) {
		return im.ReadSpan(ctx, wal.Span{VDisk: in.Ino, Block: block, Count: 1})
	})
}

// readOnly is a layout.Blocks that ignores changes.
type readOnly func(block uint64) ([]byte, error)

func (get readOnly) Get(block uint64) ([]byte, error) { return get(block) }
func (readOnly) Put(uint64, []byte)                   {}
func (readOnly) Free(uint64)                          {}
