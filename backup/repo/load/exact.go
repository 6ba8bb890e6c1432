package load

import (
	"context"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/fs/fsimage"
	"dfs/wal"
)

// ExactImage is Image for a reader of scattered files. It fetches no frame beyond those that hold the span of a call.
// Frames that follow each other in a pack still share a request. The image is not safe for concurrent use.
func (r *Reader) ExactImage(root *format.Root) fsimage.Extents {
	var last format.Frame
	return r.image(root, func(ctx context.Context, e format.Entry, span wal.Span) int64 {
		if e.Frame == last { // it is cached, and may have thousands of entries
			return int64(last.Length)
		}
		last = e.Frame
		rest := wal.Span{VDisk: span.VDisk, Block: e.Block, Count: span.Block + span.Count - e.Block}
		return r.adjacentBytes(ctx, root, e.Frame, rest)
	})
}

// adjacentBytes returns the length of a frame, and of the next frames of a span as long as they follow it directly.
func (r *Reader) adjacentBytes(ctx context.Context, root *format.Root, first format.Frame, span wal.Span) int64 {
	last, length := first, int64(first.Length)
	for e, err := range r.Entries(ctx, root, span) {
		if err != nil { // the reader will meet it
			break
		}
		if e.Zeros() || e.Frame == last {
			continue
		}
		follows := e.Frame.Pack == last.Pack && e.Frame.Offset == last.Offset+last.Length
		if !follows || length+int64(e.Frame.Length) > rangeBytes {
			break
		}
		last = e.Frame
		length += int64(last.Length)
	}
	return length
}

// Outline is an image that reads only the index. Each present block appears in it as zeros.
func (r *Reader) Outline(root *format.Root) fsimage.Extents {
	return func(ctx context.Context, span wal.Span, f func(archive.Extent) error) error {
		for e, err := range r.Entries(ctx, root, span) {
			if err == nil {
				err = f(archive.Extent{Kind: archive.Zero, Span: e.Span})
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}
