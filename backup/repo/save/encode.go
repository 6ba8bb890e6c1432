package save

import (
	"context"
	"slices"
	"sync"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
)

// frameBuffer holds the blocks of a batch, and then the payload of its file data.
type frameBuffer [archive.BufferLen]byte

// encoder reads a snapshot. It is safe for concurrent use.
type encoder struct {
	store   logical.Store
	view    blockstore.View
	codec   *archive.Encoder
	buffers sync.Pool
}

func newEncoder(store logical.Store, view blockstore.View, codec *archive.Encoder) *encoder {
	return &encoder{store, view, codec, sync.Pool{New: func() any { return new(frameBuffer) }}}
}

func (e *encoder) release(b *batch) {
	if b.buffer != nil {
		e.buffers.Put(b.buffer)
	}
}

// encode makes the frames of a batch. Blocks of zeros become finished entries.
func (e *encoder) encode(ctx context.Context, b *batch) (*batch, error) {
	if b.blocks == 0 {
		return b, nil
	}
	var planned []archive.Extent
	for _, it := range b.items {
		if it.fresh {
			planned = append(planned, archive.Extent{Kind: archive.Data, Span: it.Span})
		}
	}
	classOf, err := e.classify(ctx, planned)
	if err != nil {
		return nil, err
	}
	b.buffer = e.buffers.Get().(*frameBuffer)
	read, err := backup.Fill(ctx, e.store, e.view, planned, b.buffer[:])
	if err != nil {
		return nil, err
	}
	contents := b.distribute(read, classOf)
	// File data comes last, because its payload overwrites the blocks.
	if err := e.makeFrame(b, metadata, contents[metadata], nil); err != nil {
		return nil, err
	}
	return b, e.makeFrame(b, fileData, contents[fileData], b.buffer[:])
}

// classify reads the inodes of the planned blocks, because an address does not tell a directory from a file.
func (e *encoder) classify(ctx context.Context, planned []archive.Extent) (func(archive.Extent) class, error) {
	var inos []uint64
	for _, x := range planned {
		if x.VDisk < layout.SuperVDisk {
			inos = append(inos, x.VDisk)
		}
	}
	inos = slices.Compact(inos)
	regular, err := e.store.Regular(ctx, e.view, inos)
	return func(x archive.Extent) class {
		if i, ok := slices.BinarySearch(inos, x.VDisk); ok && regular[i] && x.Block < layout.DataBlocksMax {
			return fileData
		}
		return metadata
	}, err
}

// distribute replaces each fresh item by the extents that were read for it, and returns the contents of the frames.
func (b *batch) distribute(read []archive.Extent, classOf func(archive.Extent) class) (to [classes][]archive.Extent) {
	items := make([]item, 0, len(b.items)+len(read))
	for _, it := range b.items {
		if !it.fresh {
			items = append(items, it)
			continue
		}
		for ; len(read) > 0 && archive.Compare(read[0].First(), it.End()) < 0; read = read[1:] {
			x, c := read[0], classOf(read[0])
			items = append(items, item{Span: x.Span, fresh: x.Kind == archive.Data, class: c})
			if x.Kind == archive.Data {
				to[c] = append(to[c], x)
			}
		}
	}
	b.items = items
	return to
}

func (e *encoder) makeFrame(b *batch, c class, extents []archive.Extent, buffer []byte) error {
	if len(extents) == 0 {
		return nil
	}
	f, err := e.codec.Encode(extents, buffer)
	b.payloads[c] = f.Payload()
	b.frames[c] = format.Frame{Length: uint32(len(f.Payload())), Sum: f.Sum(), Twice: c == metadata}
	for _, x := range extents {
		b.frames[c].Blocks += uint16(x.Count)
	}
	return err
}
