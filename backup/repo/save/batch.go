package save

import (
	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/wal"
)

const batchItemsMax = 8192

// class separates the blocks that are stored twice.
type class int

const (
	fileData class = iota
	metadata
	classes
)

// item is a piece of the new index: an unchanged part, a finished entry, or blocks to read.
type item struct {
	format.Entry
	part  *format.Part
	fresh bool  // the blocks go into a frame of this batch
	class class // of that frame
}

// batch is consecutive items, with at most one frame's worth of blocks to read.
type batch struct {
	items  []item
	blocks uint64

	// The encoder sets the rest.
	frames   [classes]format.Frame // without their places
	payloads [classes][]byte
	buffer   *frameBuffer
}

// batcher groups items. It joins adjacent reads first, so that a file of up to 1 MiB lies in one frame.
type batcher struct {
	emit    func(*batch) error
	current batch
	pending wal.Span
}

func (b *batcher) read(s wal.Span) error {
	if p := &b.pending; p.VDisk == s.VDisk && p.Block+p.Count == s.Block && p.Count+s.Count <= archive.DataBlocksMax {
		p.Count += s.Count
		return nil
	}
	err := b.addPending()
	b.pending = s
	return err
}

func (b *batcher) keep(it item) error {
	if err := b.addPending(); err != nil {
		return err
	}
	return b.add(it, 0)
}

func (b *batcher) addPending() error {
	s := b.pending
	if b.pending = (wal.Span{}); s.Count == 0 {
		return nil
	}
	return b.add(item{Span: s, fresh: true}, s.Count)
}

func (b *batcher) add(it item, blocks uint64) error {
	if b.current.blocks+blocks > archive.DataBlocksMax || len(b.current.items) == batchItemsMax {
		if err := b.emit(new(b.current)); err != nil {
			return err
		}
		b.current = batch{}
	}
	b.current.items = append(b.current.items, it)
	b.current.blocks += blocks
	return nil
}

func (b *batcher) finish() error {
	if err := b.addPending(); err != nil {
		return err
	}
	return b.emit(new(b.current))
}
