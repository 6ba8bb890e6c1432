package restore

import (
	"context"
	"sync"

	"dfs/backup/archive"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/pool/grants"
	"dfs/pool/slot"
	"dfs/wal"
)

const (
	batchBlocks   = 512 // of data: the size of a Put
	batchItemsMax = 256 // pieces and steps
	// bulkBlocksMin is the least number of blocks that is worth a slot.
	bulkBlocksMin = 16
)

// piece is what one backup changes in one piece of a file. The store has none of the covered blocks.
type piece struct {
	slot.Owner
	covered, data, zeros slot.Mask // the rest of covered becomes holes
	blocks               [slot.PieceBlocks][]byte
	bulk                 bool // it belongs in the pool

	slot grants.Run // holds the data, if hasSlot
}

func (p *piece) hasSlot() bool { return p.slot.Count > 0 }

// releaseSlot releases the piece's slot, if it has one.
func (p *piece) releaseSlot() {
	if p.hasSlot() {
		p.slot.Release()
		p.slot = grants.Run{}
	}
}

// slotData returns some of the piece's blocks as those of a slot.
func (p *piece) slotData(ref slot.Ref, mask slot.Mask) slot.Data {
	d := slot.Data{Ref: ref, Owner: p.Owner, Mask: mask, Blocks: make([][]byte, mask.Count())}
	for rank, block := range mask.All() {
		d.Blocks[rank] = p.blocks[block]
	}
	return d
}

// batch is a part of a backup on its way into a cluster with a pool. Its steps apply before its pieces.
type batch struct {
	steps  []step
	pieces []*piece
	buffer []byte // a copy of their data, because a few blocks would otherwise pin a whole frame
}

var batches = sync.Pool{New: func() any { return &batch{buffer: make([]byte, 0, batchBlocks*wal.BlockSize)} }}

func (b *batch) keep(data []byte) []byte {
	b.buffer = append(b.buffer, data...)
	return b.buffer[len(b.buffer)-len(data):]
}

func (b *batch) recycle() {
	*b = batch{buffer: b.buffer[:0]}
	batches.Put(b)
}

// batcher gathers steps into whole pieces, and those into batches.
type batcher struct {
	emit   func(*batch) error
	full   bool // the backup is a full one
	open   *batch
	pieces map[slot.Owner]*piece // of open
	last   slot.Owner
}

func (b *batcher) add(_ context.Context, s step) error {
	if !logical.IsContent(s.Span) {
		if err := b.makeRoom(); err != nil {
			return err
		}
		s.Data = b.open.keep(s.Data)
		b.open.steps = append(b.open.steps, s)
		return nil
	}
	for skip := uint64(0); skip < s.Count; {
		e := s.Slice(skip, min(s.Count-skip, slot.PieceBlocks-(s.Block+skip)%slot.PieceBlocks))
		if err := b.addToPiece(e); err != nil {
			return err
		}
		if skip == 0 && s.present > 0 {
			b.open.steps = append(b.open.steps, step{archive.Extent{Kind: archive.Trim, Span: s.Span}, s.present})
		}
		skip += e.Count
	}
	return nil
}

func (b *batcher) addToPiece(e archive.Extent) error {
	owner := logical.PieceAt(e.First())
	if owner != b.last {
		if err := b.makeRoom(); err != nil {
			return err
		}
		b.last = owner
	}
	p := b.pieces[owner]
	if p == nil {
		p = &piece{Owner: owner}
		b.pieces[owner], b.open.pieces = p, append(b.open.pieces, p)
	}
	first := int(e.Block % slot.PieceBlocks)
	mask := slot.Run(first, first+int(e.Count))
	if p.covered&mask != 0 {
		return errors.New(errors.KindCorrupt, "the backup is damaged: it has a block of inode %d twice", e.VDisk)
	}
	p.covered |= mask
	switch e.Kind {
	case archive.Zero:
		p.zeros |= mask
	case archive.Data:
		p.data |= mask
		for rank, block := range mask.All() {
			p.blocks[block] = b.open.keep(e.Data[rank*wal.BlockSize:][:wal.BlockSize])
		}
	}
	p.bulk = (p.data|p.zeros).Count() >= bulkBlocksMin || b.full && p.Piece > 0
	return nil
}

// makeRoom makes sure that the open batch can take a whole piece or step.
func (b *batcher) makeRoom() error {
	b.last = slot.Owner{}
	if o := b.open; o != nil && len(o.buffer)+slot.PieceBytes <= cap(o.buffer) &&
		len(o.steps)+len(o.pieces) < batchItemsMax {
		return nil
	}
	err := b.flush()
	b.open, b.pieces = batches.Get().(*batch), map[slot.Owner]*piece{}
	return err
}

func (b *batcher) flush() error {
	if b.open == nil {
		return nil
	}
	return b.emit(b.open)
}
