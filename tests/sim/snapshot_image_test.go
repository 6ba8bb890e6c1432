package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

type (
	changesFunc func(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID) (
		[]blockstore.Change, *blockstore.ChunkID, error)
	readFunc func(ctx context.Context, spans []wal.Span, minIndex uint64) ([]blockstore.ReadResult, uint64, error)
)

// allChanges joins the pages of changes between two views.
func allChanges(ctx context.Context, from, to blockstore.View, changes changesFunc) (all []blockstore.Change, err error) {
	for after := (*blockstore.ChunkID)(nil); ; {
		var page []blockstore.Change
		if page, after, err = changes(ctx, from, to, after); err != nil {
			return nil, err
		}
		if all = append(all, page...); after == nil {
			return all, nil
		}
	}
}

// blocksOf yields the addresses of the blocks that are set in a chunk's bitmap.
func blocksOf(id blockstore.ChunkID, bitmap []byte) iter.Seq[wal.Addr] {
	first := 16 * id.Chunk
	if id.Chunk > 1 {
		first = 256 * (id.Chunk - 1)
	}
	return func(yield func(wal.Addr) bool) {
		for slot := range uint64(8 * len(bitmap)) {
			if bitmap[slot/8]>>(slot%8)&1 == 1 && !yield(wal.Addr{VDisk: id.VDisk, Block: first + slot}) {
				return
			}
		}
	}
}

// snapshotImage reads every block of a snapshot that is in the store.
func snapshotImage(ctx context.Context, v blockstore.View, changes changesFunc, read readFunc) (*image, error) {
	all, err := allChanges(ctx, 0, v, changes)
	if err != nil {
		return nil, err
	}
	var spans []wal.Span
	for _, c := range all {
		for a := range blocksOf(c.ChunkID, c.Written) {
			spans = append(spans, wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1})
		}
	}
	var blocks []blockstore.ReadResult
	for request := range slices.Chunk(spans, 256) {
		more, _, err := read(ctx, request, uint64(v))
		if err != nil {
			return nil, err
		}
		blocks = append(blocks, more...)
	}
	img := &image{applied: uint64(v)}
	for _, c := range all {
		chunk := blockstore.ChunkData{ChunkID: c.ChunkID, Present: c.Written}
		for range blocksOf(c.ChunkID, c.Written) {
			chunk.Data, blocks = append(chunk.Data, blocks[0].Data...), blocks[1:]
		}
		if len(chunk.Data) > 0 {
			img.chunks = append(img.chunks, chunk)
		}
	}
	return img, nil
}

// tree is the file system in the image.
func (m *image) tree() fsimage.Image {
	return fsimage.OfSpans(func(ctx context.Context, span wal.Span) ([]byte, error) {
		data, _, err := m.Read(ctx, span)
		return data, err
	})
}

func (m *image) inode(ctx context.Context, ino fs.Ino) (*layout.Inode, error) {
	inodes, err := m.tree().Inodes(ctx, []uint64{uint64(ino)})
	if err != nil {
		return nil, err
	}
	if inodes[0] == nil {
		return nil, fmt.Errorf("inode %d is free", ino)
	}
	return inodes[0], nil
}

// readFile returns up to n bytes of a file, from an offset on.
func (m *image) readFile(ctx context.Context, ino fs.Ino, off, n uint64) ([]byte, error) {
	in, err := m.inode(ctx, ino)
	if err != nil || off >= in.Size {
		return nil, err
	}
	n = min(n, in.Size-off)
	if in.Flags&layout.FlagInline != 0 {
		return in.Inline[off:][:n], nil
	}
	data, _, err := m.Read(ctx, wal.Span{VDisk: in.Ino, Block: off / wal.BlockSize, Count: n/wal.BlockSize + 2})
	for i := range n/wal.BlockSize + 2 {
		copy(data[i*wal.BlockSize:], m.pooled[wal.Addr{VDisk: in.Ino, Block: off/wal.BlockSize + i}])
	}
	return data[off%wal.BlockSize:][:n], err
}

// readsOf returns what a read of each object finds in an image. The model judges these reads as if another session had
// made them while the snapshot was being taken. So they must show every earlier operation that was not lost with its
// session, and no later one.
func (sp *space) readsOf(ctx context.Context, img *image) (reads []op, _ error) {
	for _, r := range sp.regs {
		var b [16]byte
		data, err := img.readFile(ctx, r.ino, r.off, uint64(len(b)))
		if err != nil {
			return nil, err
		}
		if copy(b[:], data); !bytes.Equal(b[:8], b[8:]) {
			return nil, fmt.Errorf("%s is torn: %x", r.obj(), b)
		}
		reads = append(reads, op{kind: opRead, obj: r.obj(), val: binary.LittleEndian.Uint64(b[:])})
	}
	for _, f := range sp.appends {
		data, err := img.readFile(ctx, f.ino, 0, 64<<10)
		if err != nil {
			return nil, err
		}
		reads = append(reads, op{kind: opRead, obj: f.name, text: string(data)})
	}
	for slot := range namesMax {
		dir, err := img.inode(ctx, sp.dirs[slotDir(slot)])
		if err != nil {
			return nil, err
		}
		lookup := op{kind: opLookup, obj: "names", slot: slot}
		if way, err := img.tree().Resolve(ctx, dir, slotName(slot)); err == nil {
			lookup.found, lookup.val = true, way.Last().Inode.Ino
		} else if !errors.Is(err, errors.KindNotExist) {
			return nil, err
		}
		reads = append(reads, lookup)
	}
	return reads, nil
}
