package backlog

import (
	"context"
	"iter"
	"math"

	"dfs/blockstore"
	"dfs/blockstore/touched"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
)

// pageChunks is how many chunks are listed at a time.
const pageChunks = 1024

// listedChunk is a chunk of a file.
type listedChunk struct {
	blockstore.ChunkInfo
	final bool // it is known to be the file's last
}

// fileChunks yields the chunks of some files that follow a chunk. An error ends the sequence.
func fileChunks(ctx context.Context, device Device, files touched.Set,
	after *blockstore.ChunkID,
) iter.Seq2[listedChunk, error] {
	return func(yield func(listedChunk, error) bool) {
		for ctx.Err() == nil {
			start, hasMore := skipTo(files, after)
			if !hasMore {
				return
			}
			chunks, err := device.Chunks(start, pageChunks)
			if err != nil {
				yield(listedChunk{}, err)
			}
			if err != nil || len(chunks) == 0 {
				return
			}
			for i, c := range chunks {
				final := i+1 < len(chunks) && chunks[i+1].VDisk != c.VDisk
				if c.VDisk > layout.MaxIno {
					return
				}
				if files.Has(c.VDisk) && !yield(listedChunk{c, final}, nil) {
					return
				}
			}
			after = &chunks[len(chunks)-1].ChunkID
		}
		yield(listedChunk{}, ctx.Err())
	}
}

// skipTo moves a listing's position forward to the next of some files.
func skipTo(files touched.Set, after *blockstore.ChunkID) (_ *blockstore.ChunkID, hasMore bool) {
	var at uint64
	if after != nil {
		at = after.VDisk
	}
	next, ok := files.Next(at)
	if next > at {
		after = &blockstore.ChunkID{VDisk: next - 1, Chunk: math.MaxUint64}
	}
	return after, ok && next <= layout.MaxIno
}

// reader reads inodes and map pages, and keeps the last of each. It hides damage, which a mover reports.
type reader struct {
	device Device
	image  fsimage.Image
	pieces *fsimage.Pieces

	ino uint64
	in  *layout.Inode
}

// newReader takes no context, because nothing can cancel the read of a device.
func newReader(device Device) reader {
	image := fsimage.OfDevice(device.Read)
	return reader{device: device, image: image, pieces: image.Pieces(context.Background())}
}

// inode returns nil for a free or damaged inode.
func (r *reader) inode(ino uint64) *layout.Inode {
	if ino != r.ino {
		r.ino = ino
		r.in, _ = r.image.Inode(context.Background(), ino)
	}
	return r.in
}

// pointer returns the zero Pointer in place of a damaged one.
func (r *reader) pointer(o slot.Owner) filemap.Pointer {
	p, _ := r.pieces.Pointer(o)
	return p
}
